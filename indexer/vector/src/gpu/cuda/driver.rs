//! The few CUDA driver API functions that the backend needs. They are loaded at run time, so no NVIDIA
//! library is linked.
//!
//! A context is current on one thread, so nothing here is `Send`. The driver and the context are kept until
//! the process exits.

use crate::gpu::GpuError;
use libloading::Library;
use siltstone_core::with_causes;
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::mem::ManuallyDrop;
use std::ptr::null_mut;
use std::rc::Rc;

const CUDA_ERROR_OUT_OF_MEMORY: u32 = 2;
/// By default, a thread spins while it waits for the device, and takes a whole core.
const CU_CTX_SCHED_BLOCKING_SYNC: u32 = 4;
const CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY: [u32; 2] = [75, 76];

type Handle = *mut c_void;

/// Calls a driver function by name. The caller must give the parameter types as `cuda.h` declares them.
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

/// The first device.
pub(super) struct Device {
    library: ManuallyDrop<Library>,
    number: c_int,
}

impl Device {
    pub(super) fn open(driver: &str) -> Result<Rc<Self>, GpuError> {
        let mut number = 0;
        let mut context = null_mut();
        // SAFETY: the library is a CUDA driver; the types are those of cuda.h; pointers refer to live
        // variables.
        unsafe {
            let library = ManuallyDrop::new(
                Library::new(driver).map_err(|error| GpuError::Driver(with_causes(&error)))?,
            );
            call!(library, cuInit(0 => u32))?;
            call!(library, cuDeviceGet(&raw mut number => *mut c_int, 0 => c_int))?;
            call!(library, cuDevicePrimaryCtxSetFlags_v2(number => c_int, CU_CTX_SCHED_BLOCKING_SYNC => u32))?;
            call!(library, cuDevicePrimaryCtxRetain(&raw mut context => *mut Handle, number => c_int))?;
            call!(library, cuCtxSetCurrent(context => Handle))?;
            Ok(Rc::new(Self { library, number }))
        }
    }

    /// Returns the compute capability, such as 75 for 7.5.
    pub(super) fn capability(&self) -> Result<u32, GpuError> {
        let mut capability = 0;
        for attribute in CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY {
            let mut digit = 0;
            // SAFETY: the types are those of cuda.h, and the pointer is to a live variable.
            unsafe {
                call!(self.library,
                    cuDeviceGetAttribute(&raw mut digit => *mut c_int, attribute => u32, self.number => c_int))
            }?;
            capability = 10 * capability + digit.unsigned_abs();
        }
        Ok(capability)
    }

    pub(super) fn memory_bytes(&self) -> Result<usize, GpuError> {
        let mut bytes = 0;
        // SAFETY: the types are those of cuda.h, and the pointer is to a live variable.
        unsafe {
            call!(self.library, cuDeviceTotalMem_v2(&raw mut bytes => *mut usize, self.number => c_int))
        }?;
        Ok(bytes)
    }

    /// Compiles PTX for the device, and returns some of its kernels.
    pub(super) fn load<const N: usize>(
        self: &Rc<Self>,
        ptx: &str,
        names: [&CStr; N],
    ) -> Result<[Kernel; N], GpuError> {
        let ptx = CString::new(ptx).expect("PTX is text");
        let mut module = null_mut();
        let mut functions = [null_mut(); N];
        // SAFETY: the types are those of cuda.h; pointers refer to live variables and NUL-terminated strings.
        unsafe {
            call!(self.library,
                cuModuleLoadData(&raw mut module => *mut Handle, ptx.as_ptr() => *const c_char))?;
            for (function, name) in functions.iter_mut().zip(names) {
                call!(self.library, cuModuleGetFunction(function => *mut Handle, module => Handle,
                    name.as_ptr() => *const c_char))?;
            }
        }
        Ok(functions.map(|function| Kernel { device: self.clone(), function }))
    }

    pub(super) fn allocate(self: &Rc<Self>, len: usize) -> Result<Buffer, GpuError> {
        let mut address = 0;
        // SAFETY: the types are those of cuda.h, and the pointer is to a live variable.
        unsafe { call!(self.library, cuMemAlloc_v2(&raw mut address => *mut u64, len.max(1) => usize)) }?;
        Ok(Buffer { device: self.clone(), address, len })
    }
}

pub(super) struct Kernel {
    device: Rc<Device>,
    function: Handle,
}

impl Kernel {
    /// Launches the kernel after the earlier ones. The next copy waits for it to finish.
    ///
    /// # Safety
    /// `arguments` must be the bytes of the kernel's parameters, and keep its accesses within buffers.
    pub(super) unsafe fn launch(
        &self,
        [columns, rows]: [u32; 2],
        threads: u32,
        arguments: &[&[u8]],
    ) -> Result<(), GpuError> {
        let arguments = Vec::from_iter(arguments.iter().map(|bytes| bytes.as_ptr()));
        // SAFETY: the types are those of cuda.h, and the driver copies the arguments before it returns.
        unsafe {
            call!(self.device.library, cuLaunchKernel(
                self.function => Handle, columns => u32, rows => u32, 1 => u32,
                threads => u32, 1 => u32, 1 => u32, 0 => u32,
                null_mut() => Handle, arguments.as_ptr() => *const *const u8, null_mut() => *mut Handle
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
    pub(super) const fn address(&self) -> u64 {
        self.address
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) fn write(&self, offset: usize, bytes: &[u8]) -> Result<(), GpuError> {
        assert!(offset + bytes.len() <= self.len, "write exceeds the buffer size");
        if bytes.is_empty() {
            return Ok(());
        }
        let target = self.address + offset as u64;
        // SAFETY: the types are those of cuda.h, and both buffers hold at least this many bytes.
        unsafe {
            call!(self.device.library,
                cuMemcpyHtoD_v2(target => u64, bytes.as_ptr() => *const u8, bytes.len() => usize))
        }
    }

    /// Fills `bytes` from the start of the buffer.
    pub(super) fn read(&self, bytes: &mut [u8]) -> Result<(), GpuError> {
        assert!(bytes.len() <= self.len, "read exceeds the buffer size");
        if bytes.is_empty() {
            return Ok(());
        }
        // SAFETY: the types are those of cuda.h, and both buffers hold at least this many bytes.
        unsafe {
            call!(self.device.library,
                cuMemcpyDtoH_v2(bytes.as_mut_ptr() => *mut u8, self.address => u64, bytes.len() => usize))
        }
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        // SAFETY: the address belongs to this device and is freed once. If the device has failed, the next
        // search reports it.
        let _ = unsafe { call!(self.device.library, cuMemFree_v2(self.address => u64)) };
    }
}
