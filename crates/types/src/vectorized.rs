//! Chooses the instructions of a hot loop at run time, so that one program runs on every processor of its kind.

/// Runs a loop with AVX2 and the bit instructions that come with it, if the processor has them. Only code that is
/// inlined gets them, so the closure needs `#[inline(always)]`.
#[inline(always)]
pub fn vectorized<T>(work: impl FnOnce() -> T) -> T {
    #[cfg(target_arch = "x86_64")]
    if let Some(avx2) = fearless_simd::Level::new().as_avx2() {
        return fearless_simd::Simd::vectorize(avx2, work);
    }
    work()
}
