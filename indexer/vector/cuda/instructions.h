// The instructions that CUDA C++ has no function for. emulator.cpp defines its own.

#ifdef __CUDA_ARCH__

// Loads codes without displacing the queries from the L1 cache.
__device__ __forceinline__ int4 load_once(const int4* from) {
    int4 loaded;
    asm volatile("ld.global.nc.L1::no_allocate.v4.s32 {%0, %1, %2, %3}, [%4];"
                 : "=r"(loaded.x), "=r"(loaded.y), "=r"(loaded.z), "=r"(loaded.w)
                 : "l"(from));
    return loaded;
}

// Starts loading 64 bytes into the L2 cache.
__device__ __forceinline__ void prefetch(const int4* from) {
    asm volatile("prefetch.global.L2 [%0];" : : "l"(from));
    asm volatile("prefetch.global.L2 [%0];" : : "l"(from + 2));
}

// Multiplies 32 bytes of 16 queries and of 8 rows on the tensor cores, and adds the products to `sums`. The lanes
// of a warp hold the operands as for PTX's `mma.m16n8k32`.
__device__ __forceinline__ void multiply_add(int (&sums)[4], int4 queries, int2 rows) {
#if __CUDA_ARCH__ >= 800
    asm volatile("mma.sync.aligned.m16n8k32.row.col.s32.s8.s8.s32 {%0, %1, %2, %3}, {%4, %5, %6, %7}, {%8, %9}, {%0, %1, %2, %3};"
                 : "+r"(sums[0]), "+r"(sums[1]), "+r"(sums[2]), "+r"(sums[3])
                 : "r"(queries.x), "r"(queries.y), "r"(queries.z), "r"(queries.w), "r"(rows.x), "r"(rows.y));
#else
    const auto quarter = [](int* sums, int queries, int rows) {
        asm volatile("mma.sync.aligned.m8n8k16.row.col.s32.s8.s8.s32 {%0, %1}, {%2}, {%3}, {%0, %1};"
                     : "+r"(sums[0]), "+r"(sums[1])
                     : "r"(queries), "r"(rows));
    };
    quarter(sums, queries.x, rows.x);
    quarter(sums + 2, queries.y, rows.x);
    quarter(sums, queries.z, rows.y);
    quarter(sums + 2, queries.w, rows.y);
#endif
}

#endif
