// For tests: the part of the CUDA driver that the backend calls, with the kernel's own source running on the CPU. It is compiled against NVIDIA's
// header, so its symbols and signatures are those of the real driver. It tests neither speed nor how a GPU executes the PTX.

#include <cuda.h>

#include <cstdlib>
#include <cstring>
#include <map>
#include <utility>

#define __global__

struct int4 {
    int x, y, z, w;
};

static thread_local struct {
    unsigned x;
} blockIdx, blockDim, threadIdx;

static int __dp4a(int a, int b, int sum) {
    for (int shift = 0; shift < 32; shift += 8) sum += (signed char)(a >> shift) * (signed char)(b >> shift);
    return sum;
}

static unsigned atomicAdd(unsigned* sum, unsigned more) { return std::exchange(*sum, *sum + more); }

#include "scan.cu"

// Each thread has its own device, small enough for a test to fill.
constexpr size_t MEMORY_BYTES = 24 << 20;
static thread_local std::map<CUdeviceptr, size_t> allocations;
static thread_local CUcontext current;

static bool is_allocated(CUdeviceptr start, size_t bytes) { return allocations.contains(start) && bytes <= allocations[start]; }

template <typename... Parameter, size_t... At>
static void call(void (*kernel)(Parameter...), void** arguments, std::index_sequence<At...>) {
    kernel(*static_cast<Parameter*>(arguments[At])...);
}

CUresult cuInit(unsigned) { return CUDA_SUCCESS; }

CUresult cuDeviceGet(CUdevice* device, int ordinal) {
    *device = ordinal;
    return CUDA_SUCCESS;
}

CUresult cuDevicePrimaryCtxRetain(CUcontext* context, CUdevice) {
    *context = reinterpret_cast<CUcontext>(&allocations);
    return CUDA_SUCCESS;
}

CUresult cuCtxSetCurrent(CUcontext context) {
    current = context;
    return CUDA_SUCCESS;
}

CUresult cuModuleLoadData(CUmodule*, const void* ptx) {
    if (!current) return CUDA_ERROR_INVALID_CONTEXT;
    return strstr(static_cast<const char*>(ptx), ".entry scan(") ? CUDA_SUCCESS : CUDA_ERROR_INVALID_PTX;
}

CUresult cuModuleGetFunction(CUfunction*, CUmodule, const char* name) { return strcmp(name, "scan") ? CUDA_ERROR_NOT_FOUND : CUDA_SUCCESS; }

CUresult cuMemAlloc(CUdeviceptr* start, size_t bytes) {
    if (bytes == 0) return CUDA_ERROR_INVALID_VALUE;
    size_t total = bytes;
    for (const auto& allocation : allocations) total += allocation.second;
    if (total > MEMORY_BYTES) return CUDA_ERROR_OUT_OF_MEMORY;
    // Memory of a device is not zeroed either.
    *start = reinterpret_cast<CUdeviceptr>(memset(malloc(bytes), 0xa5, bytes));
    allocations[*start] = bytes;
    return CUDA_SUCCESS;
}

CUresult cuMemFree(CUdeviceptr start) {
    if (!allocations.erase(start)) abort();
    free(reinterpret_cast<void*>(start));
    return CUDA_SUCCESS;
}

CUresult cuMemcpyHtoD(CUdeviceptr to, const void* from, size_t bytes) {
    if (!is_allocated(to, bytes)) return CUDA_ERROR_INVALID_VALUE;
    memcpy(reinterpret_cast<void*>(to), from, bytes);
    return CUDA_SUCCESS;
}

CUresult cuMemcpyDtoH(void* to, CUdeviceptr from, size_t bytes) {
    if (!is_allocated(from, bytes)) return CUDA_ERROR_INVALID_VALUE;
    memcpy(to, reinterpret_cast<void*>(from), bytes);
    return CUDA_SUCCESS;
}

CUresult cuLaunchKernel(CUfunction, unsigned blocks, unsigned, unsigned, unsigned threads, unsigned, unsigned, unsigned, CUstream, void** arguments,
                        void**) {
    if (blocks == 0 || threads == 0 || threads > 1024) return CUDA_ERROR_INVALID_VALUE;
    blockDim.x = threads;
    // Run backwards, because a GPU guarantees no order.
    for (blockIdx.x = blocks; blockIdx.x-- > 0;) {
        for (threadIdx.x = 0; threadIdx.x < threads; threadIdx.x++) call(scan, arguments, std::make_index_sequence<13>());
    }
    return CUDA_SUCCESS;
}
