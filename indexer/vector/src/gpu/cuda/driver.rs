//! The few functions of the CUDA driver API that the backend needs, looked up at run time: nothing of NVIDIA's is linked.
//!
//! A context is current on one thread, so nothing here is `Send`. Driver and context stay until the process ends.

use crate::gpu::GpuError;
use libloading::Library;
use siltstone_core::with_causes;
use std::ffi::{CStr, c_char, c_int, c_void};
use std::mem::ManuallyDrop;
use std::ptr::{from_mut, null_mut};
use std::rc::Rc;

const CUDA_ERROR_OUT_OF_MEMORY: u32 = 2;

type Handle = *mut c_void;

/// Calls a function by its name. The caller vouches for the types of its parameters, as `cuda.h` declares them.
macro_rules! call {
    ($library:expr, $function:ident($($argument:expr => $type:ty),*)) => {
        match $library.get::<unsafe extern "C" fn($($type),*) -> u32>(stringify!($function)) {
            Ok(function) => outcome(stringify!($function), function($($argument),*)),
            Err(error) => Err(GpuError::Driver(with_causes(&error))),
        }
    };
}

const fn outcome(function: &'static str, code: u32) -> Result<(), GpuError> {
    match code {
        0 => Ok(()),
        CUDA_ERROR_OUT_OF_MEMORY => Err(GpuError::OutOfMemory),
        code => Err(GpuError::Call { function, code }),
    }
}

/// The first device, with one kernel loaded.
pub(super) struct Device {
    library: ManuallyDrop<Library>,
    kernel: Handle,
}

impl Device {
    pub(super) fn open(driver: &str, ptx: &CStr, name: &CStr) -> Result<Rc<Self>, GpuError> {
        let (mut device, mut context, mut module, mut kernel) = (0, null_mut(), null_mut(), null_mut());
        // SAFETY: the library is a CUDA driver; the types are those of cuda.h; pointers are to live variables and to texts that end with NUL.
        unsafe {
            let library = ManuallyDrop::new(Library::new(driver).map_err(|error| GpuError::Driver(with_causes(&error)))?);
            call!(library, cuInit(0 => u32))?;
            call!(library, cuDeviceGet(&raw mut device => *mut c_int, 0 => c_int))?;
            call!(library, cuDevicePrimaryCtxRetain(&raw mut context => *mut Handle, device => c_int))?;
            call!(library, cuCtxSetCurrent(context => Handle))?;
            call!(library, cuModuleLoadData(&raw mut module => *mut Handle, ptx.as_ptr() => *const c_char))?;
            call!(library, cuModuleGetFunction(&raw mut kernel => *mut Handle, module => Handle, name.as_ptr() => *const c_char))?;
            Ok(Rc::new(Self { library, kernel }))
        }
    }

    pub(super) fn allocate(self: &Rc<Self>, len: usize) -> Result<Buffer, GpuError> {
        let mut address = 0;
        // SAFETY: the types are those of cuda.h, and the pointer is to a live variable.
        unsafe { call!(self.library, cuMemAlloc_v2(&raw mut address => *mut u64, len.max(1) => usize)) }?;
        Ok(Buffer { device: self.clone(), address, len })
    }

    /// Starts the kernel. The next copy waits for it.
    ///
    /// # Safety
    /// The kernel's parameters are these buffers and then these numbers, and with them it stays within the buffers.
    pub(super) unsafe fn launch(&self, blocks: u32, threads: u32, buffers: &[&Buffer], numbers: &mut [u32]) -> Result<(), GpuError> {
        let mut addresses: Vec<u64> = buffers.iter().map(|buffer| buffer.address).collect();
        let mut arguments: Vec<Handle> = addresses.iter_mut().map(|address| from_mut(address).cast()).collect();
        arguments.extend(numbers.iter_mut().map(|number| from_mut(number).cast::<c_void>()));
        // SAFETY: the types are those of cuda.h, and the driver copies the arguments before it returns.
        unsafe {
            call!(self.library, cuLaunchKernel(
                self.kernel => Handle, blocks => u32, 1 => u32, 1 => u32, threads => u32, 1 => u32, 1 => u32, 0 => u32,
                null_mut() => Handle, arguments.as_mut_ptr() => *mut Handle, null_mut() => *mut Handle
            ))
        }
    }
}

/// Memory on the device.
pub(super) struct Buffer {
    device: Rc<Device>,
    address: u64,
    len: usize,
}

impl Buffer {
    /// Copies bytes to its start. It grows where it must.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), GpuError> {
        if bytes.is_empty() {
            return Ok(());
        }
        if bytes.len() > self.len {
            *self = self.device.allocate(bytes.len())?;
        }
        // SAFETY: the types are those of cuda.h, and both sides have so many bytes.
        unsafe { call!(self.device.library, cuMemcpyHtoD_v2(self.address => u64, bytes.as_ptr() => *const u8, bytes.len() => usize)) }
    }

    /// Its first words.
    pub(super) fn read(&self, count: usize) -> Result<Vec<u32>, GpuError> {
        let (mut words, len) = (vec![0; count], count * size_of::<u32>());
        assert!(len <= self.len, "no more is read than a buffer has");
        if count > 0 {
            // SAFETY: the types are those of cuda.h, and both sides have so many bytes.
            unsafe { call!(self.device.library, cuMemcpyDtoH_v2(words.as_mut_ptr() => *mut u32, self.address => u64, len => usize)) }?;
        }
        Ok(words)
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        // SAFETY: the address is of this device, and is freed once. If the device is broken, the next search says so.
        let _ = unsafe { call!(self.device.library, cuMemFree_v2(self.address => u64)) };
    }
}
