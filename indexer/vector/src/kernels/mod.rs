//! The inner loops over vectors, implemented per instruction set and selected at run time.
//!
//! Codes are bytes, with each row zero-padded to [`CODE_LANES`]. Their dot products are integers and
//! identical at every level.
//!
//! Not handled here: metrics, scales and rows. A kernel only sees two slices.

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "x86_64")]
mod avx512;
mod blocks;
#[cfg(target_arch = "aarch64")]
mod neon;
mod scalar;

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test fails by panicking")]
mod kernels_test;

pub use blocks::{
    BLOCK_ROWS, BLOCK_TAIL_BYTES, GROUP_BYTES, PANEL_CENTRES, PANEL_ROWS, PanelDots, PanelStep, ScanTerms,
    SignTable,
};

use crate::error::VectorError;
use std::sync::atomic::{AtomicU8, Ordering};
use zerocopy::{Immutable, IntoBytes};

/// The size of an AVX-512 register. Rows of codes are padded to a multiple of it, so that kernels need no
/// tail handling.
pub const CODE_LANES: usize = 64;

/// A register's worth of codes, aligned so that a load never crosses a cache line.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Immutable, IntoBytes)]
#[repr(C, align(64))]
pub struct Lanes(pub [i8; CODE_LANES]);

impl Lanes {
    /// All zero.
    pub const ZERO: Self = Self([0; CODE_LANES]);
}

/// An instruction set with kernels, ordered from the most basic to the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[repr(u8)]
pub enum KernelLevel {
    /// Plain Rust: any CPU.
    Scalar = 1,
    /// AVX2, FMA and F16C.
    Avx2 = 2,
    /// AVX-512 F and BW.
    Avx512 = 3,
    /// AVX-512 F and BW with VNNI.
    Avx512Vnni = 4,
    /// NEON, on 64-bit Arm.
    Neon = 5,
}

impl KernelLevel {
    /// All levels, the most basic first.
    pub const ALL: [Self; 5] = [Self::Scalar, Self::Avx2, Self::Avx512, Self::Avx512Vnni, Self::Neon];

    /// A short name for logs and test output.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Scalar => "scalar",
            Self::Avx2 => "avx2",
            Self::Avx512 => "avx512",
            Self::Avx512Vnni => "avx512-vnni",
            Self::Neon => "neon",
        }
    }

    /// Returns the levels that this CPU supports, the most basic first.
    pub fn available() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().filter(|level| level.is_available())
    }

    /// Whether this CPU has the instructions.
    #[cfg(target_arch = "x86_64")]
    #[must_use]
    pub fn is_available(self) -> bool {
        let avx512 = || is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512bw");
        match self {
            Self::Scalar => true,
            Self::Avx2 => {
                is_x86_feature_detected!("avx2")
                    && is_x86_feature_detected!("fma")
                    && is_x86_feature_detected!("f16c")
            }
            Self::Avx512 => avx512(),
            Self::Neon => false,
            Self::Avx512Vnni => avx512() && is_x86_feature_detected!("avx512vnni"),
        }
    }

    /// Whether this CPU has the instructions.
    #[cfg(not(target_arch = "x86_64"))]
    #[must_use]
    pub fn is_available(self) -> bool {
        self == Self::Scalar
            || (self == Self::Neon && cfg!(all(target_arch = "aarch64", target_feature = "neon")))
    }

    /// Must only be called for a level that this CPU has.
    fn kernels(self) -> &'static Kernels {
        match self {
            #[cfg(target_arch = "x86_64")]
            Self::Avx2 => &avx2::KERNELS,
            #[cfg(target_arch = "x86_64")]
            Self::Avx512 => &avx512::KERNELS,
            #[cfg(target_arch = "x86_64")]
            Self::Avx512Vnni => &avx512::KERNELS_VNNI,
            #[cfg(target_arch = "aarch64")]
            Self::Neon => &neon::KERNELS,
            _ => &scalar::KERNELS,
        }
    }
}

/// The kernels for one instruction set. Only available through [`Kernels::at`] and [`active`], which check
/// the CPU.
pub struct Kernels {
    level: KernelLevel,
    dot_codes: unsafe fn(&[Lanes], &[Lanes]) -> i32,
    scan_block: unsafe fn(&[u8], &[SignTable], &ScanTerms, &mut [f32; BLOCK_ROWS]) -> u16,
    panel_dots: PanelKernel,
}

type PanelKernel = unsafe fn([&[[u8; 4]]; PANEL_ROWS], &[PanelStep]) -> PanelDots;

/// The level in use, 0 until the first use.
static ACTIVE: AtomicU8 = AtomicU8::new(0);

/// Returns the active kernels: the best that this CPU supports, unless overridden by [`force_level`].
#[inline]
#[must_use]
pub fn active() -> &'static Kernels {
    // Relaxed: all tables give the same results, so it does not matter when another thread sees a change.
    match ACTIVE.load(Ordering::Relaxed) {
        0 => choose(),
        level => KernelLevel::ALL[usize::from(level) - 1].kernels(),
    }
}

#[cold]
fn choose() -> &'static Kernels {
    let best = KernelLevel::available().last().unwrap_or(KernelLevel::Scalar);
    ACTIVE.store(best as u8, Ordering::Relaxed);
    best.kernels()
}

/// Makes this process use `level`, for tests and benchmarks; `None` goes back to the best one.
///
/// # Errors
/// [`VectorError::LevelMissing`] when this CPU lacks the instructions.
pub fn force_level(level: Option<KernelLevel>) -> Result<(), VectorError> {
    if let Some(level) = level.filter(|level| !level.is_available()) {
        return Err(VectorError::LevelMissing { level: level.as_str() });
    }
    ACTIVE.store(level.map_or(0, |level| level as u8), Ordering::Relaxed);
    Ok(())
}

impl Kernels {
    /// The kernels of `level`, when this CPU has the instructions.
    #[must_use]
    pub fn at(level: KernelLevel) -> Option<&'static Self> {
        level.is_available().then(|| level.kernels())
    }

    /// Returns the instruction set of these kernels.
    #[must_use]
    pub fn level(&self) -> KernelLevel {
        self.level
    }

    /// The dot product of two rows of codes. No code is −128, so sums of up to [`crate::DIMENSION_MAX`]
    /// products fit.
    ///
    /// If the rows differ in length, only the common prefix is used.
    #[inline]
    #[must_use]
    pub fn dot_codes(&self, a: &[Lanes], b: &[Lanes]) -> i32 {
        // SAFETY: a table is only handed out if the CPU supports its instructions (`at`, `choose`,
        // `force_level`).
        unsafe { (self.dot_codes)(a, b) }
    }

    /// Computes a bound for each row of a block from its sign bits. Returns one bit for each row whose bound
    /// reaches the threshold.
    #[inline]
    pub fn scan_block(
        &self,
        block: &[u8],
        tables: &[SignTable],
        terms: &ScanTerms,
        bounds: &mut [f32; BLOCK_ROWS],
    ) -> u16 {
        // SAFETY: as in `dot_codes`.
        unsafe { (self.scan_block)(block, tables, terms, bounds) }
    }

    /// The dot products of rows of unsigned bytes with the centres of a panel. Each row has four elements for
    /// each step.
    #[inline]
    #[must_use]
    pub fn panel_dots(&self, rows: [&[[u8; 4]]; PANEL_ROWS], panel: &[PanelStep]) -> PanelDots {
        // SAFETY: as in `dot_codes`.
        unsafe { (self.panel_dots)(rows, panel) }
    }

    /// Runs portable code that the compiler vectorizes for this instruction set. The closure and its callees
    /// must be `#[inline(always)]`. Rust neither reorders nor fuses floating-point operations, so the result
    /// is the same at every level.
    #[inline(always)]
    pub fn vectorized<T>(&self, work: impl FnOnce() -> T) -> T {
        match self.level {
            // SAFETY: as in `dot_codes`.
            #[cfg(target_arch = "x86_64")]
            KernelLevel::Avx2 => unsafe { avx2::vectorized(work) },
            // SAFETY: as in `dot_codes`.
            #[cfg(target_arch = "x86_64")]
            KernelLevel::Avx512 | KernelLevel::Avx512Vnni => unsafe { avx512::vectorized(work) },
            _ => work(),
        }
    }
}

/// Returns one bit for each of up to 64 items that passes a test, in a form that the compiler vectorizes.
#[inline(always)]
pub(crate) fn bits_of<T: Copy>(items: &[T], test: impl Fn(T) -> bool) -> u64 {
    let mut flags = [0_u8; 64];
    for (flag, item) in flags.iter_mut().zip(items) {
        *flag = u8::from(test(*item));
    }
    // The product gathers the lowest bit of each byte in the highest byte.
    let byte_of = |flags: &[u8; 8]| u64::from_le_bytes(*flags).wrapping_mul(0x0102_0408_1020_4080) >> 56;
    flags.as_chunks().0.iter().rfold(0, |bits, flags| bits << 8 | byte_of(flags))
}

/// Prefetches one cache line of each page. A prefetch stalls until its address is translated, so a loop over
/// this lets many translations overlap before [`prefetch`] needs them.
#[inline]
pub(crate) fn prefetch_pages<T>(items: &[T]) {
    for item in items.iter().step_by(PAGE_BYTES / size_of::<T>()).chain(items.last()) {
        prefetch(std::slice::from_ref(item));
    }
}

pub(crate) const PAGE_BYTES: usize = 4_096;

/// Prefetches items into the CPU cache. Does not affect results.
#[inline]
pub(crate) fn prefetch<T>(items: &[T]) {
    #[cfg(target_arch = "x86_64")]
    for offset in (0..size_of_val(items)).step_by(CODE_LANES) {
        // SAFETY: a prefetch reads nothing, and the address is within the slice.
        unsafe {
            std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(
                items.as_ptr().cast::<i8>().wrapping_add(offset),
            )
        };
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = items;
}
