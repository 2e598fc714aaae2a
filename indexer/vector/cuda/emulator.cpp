// For tests: the part of the CUDA driver that the backend calls, with the kernels' own source running on the CPU. It is compiled against NVIDIA's
// header, so its symbols and signatures are those of the real driver. It tests neither speed nor how a GPU executes the PTX.
//
// The threads of a block are fibers, which switch at barriers and at the instructions that a warp executes together.

#include <cuda.h>
#include <setjmp.h>
#include <ucontext.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <format>
#include <functional>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#define __global__
#define __device__
#define __forceinline__ inline
#define __launch_bounds__(threads)
#define __align__(bytes) alignas(bytes)
#define __shared__ static thread_local

struct int2 {
    int x, y;
};

struct alignas(16) int4 {
    int x, y, z, w;
};

struct alignas(16) float4 {
    float x, y, z, w;
};

static thread_local struct {
    unsigned x, y;
} gridDim, blockIdx, blockDim, threadIdx;

struct Fiber {
    static constexpr size_t STACK_BYTES = 64 << 10;
    jmp_buf place;
    std::unique_ptr<char[]> stack;
    bool has_ended;
    // The numbers of barriers of its block and of its warp that it has reached.
    unsigned barriers[2];
    // What it shares with its warp. A lane may be one exchange ahead of the others.
    std::array<int, 6> shared[2];
};

constexpr unsigned THREADS_MAX = 256;
static thread_local std::vector<Fiber> fibers;
static thread_local jmp_buf scheduler;
static thread_local std::function<void()> thread_body;

// Unlike swapcontext, this makes no system call.
[[gnu::noinline]] static void switch_to(jmp_buf from, jmp_buf to) {
    if (_setjmp(from) == 0) _longjmp(to, 1);
}

static void yield() { switch_to(fibers[threadIdx.x].place, scheduler); }

static void create_fibers() {
    fibers.resize(THREADS_MAX);
    for (threadIdx.x = 0; threadIdx.x < THREADS_MAX; threadIdx.x++) {
        ucontext_t context;
        getcontext(&context);
        fibers[threadIdx.x].stack = std::make_unique_for_overwrite<char[]>(Fiber::STACK_BYTES);
        context.uc_stack = {.ss_sp = fibers[threadIdx.x].stack.get(), .ss_flags = 0, .ss_size = Fiber::STACK_BYTES};
        const auto serve = [] {
            for (yield();; yield()) {
                thread_body();
                fibers[threadIdx.x].has_ended = true;
            }
        };
        makecontext(&context, serve, 0);
        if (_setjmp(scheduler) == 0) setcontext(&context);
    }
}

// Each round takes every thread to its next barrier. It runs backwards, because a GPU guarantees no order.
static void run_block() {
    for (unsigned at = 0; at < blockDim.x; at++) fibers[at].has_ended = fibers[at].barriers[0] = fibers[at].barriers[1] = 0;
    for (unsigned running = blockDim.x; running > 0;) {
        for (threadIdx.x = blockDim.x; threadIdx.x-- > 0;) {
            if (fibers[threadIdx.x].has_ended) continue;
            switch_to(scheduler, fibers[threadIdx.x].place);
            running -= fibers[threadIdx.x].has_ended;
        }
        // On a GPU, threads that diverge at a barrier hang or compute garbage.
        for (unsigned at = 0; at < blockDim.x; at++) {
            if (fibers[at].barriers[0] != fibers[0].barriers[0] || fibers[at].barriers[1] != fibers[at / 32 * 32].barriers[1]) abort();
        }
    }
}

static void __syncthreads() {
    fibers[threadIdx.x].barriers[0]++;
    yield();
}

// Returns a function from a lane of the warp to the values that it passed.
static auto exchange(std::array<int, 6> own) {
    const unsigned turn = fibers[threadIdx.x].barriers[1]++ % 2;
    fibers[threadIdx.x].shared[turn] = own;
    yield();
    return [warp = &fibers[threadIdx.x / 32 * 32], turn](unsigned lane) -> const auto& { return warp[lane].shared[turn]; };
}

static unsigned __ballot_sync(unsigned, bool vote) {
    const auto of = exchange({vote});
    unsigned bits = 0;
    for (unsigned lane = 0; lane < 32; lane++) bits |= unsigned(of(lane)[0]) << lane;
    return bits;
}

static float __shfl_sync(unsigned, float value, unsigned lane) { return std::bit_cast<float>(exchange({std::bit_cast<int>(value)})(lane)[0]); }

static int dot_bytes(int a, int b) {
    int sum = 0;
    for (int shift = 0; shift < 32; shift += 8) sum += (signed char)(a >> shift) * (signed char)(b >> shift);
    return sum;
}

// Four adjacent lanes hold the bytes of two queries and of one row.
static void multiply_add(int (&sums)[4], int4 queries, int2 rows) {
    const auto of = exchange({queries.x, queries.y, queries.z, queries.w, rows.x, rows.y});
    const unsigned lane = threadIdx.x % 32;
    for (unsigned at = 0; at < 4; at++) {
        for (unsigned holder = 0; holder < 4; holder++) {
            const auto &query = of(lane / 4 * 4 + holder), &row = of((lane % 4 * 2 + at % 2) * 4 + holder);
            sums[at] += dot_bytes(query[at / 2], row[4]) + dot_bytes(query[at / 2 + 2], row[5]);
        }
    }
}

// Each thread of the process has its own device.
constexpr size_t MEMORY_BYTES = 1 << 30;
static thread_local std::map<CUdeviceptr, size_t> allocations;
static thread_local CUcontext current;

static bool is_allocated(CUdeviceptr start, size_t bytes) {
    const auto after = allocations.upper_bound(start);
    return after != allocations.begin() && start + bytes <= std::prev(after)->first + std::prev(after)->second;
}

template <typename Value>
static Value __ldg(const Value* from) {
    if (!is_allocated(CUdeviceptr(from), sizeof(Value)) || CUdeviceptr(from) % sizeof(Value) != 0) abort();
    return *from;
}

static int4 load_once(const int4* from) { return __ldg(from); }
static void prefetch(const int4* from) { __ldg(from + 3); }
static unsigned atomicAdd(unsigned* sum, unsigned more) { return std::exchange(*sum, *sum + more); }
static int __ffs(unsigned bits) { return std::countr_zero(bits) + 1; }
static unsigned __float_as_uint(float value) { return std::bit_cast<unsigned>(value); }
static float __uint_as_float(unsigned bits) { return std::bit_cast<float>(bits); }
using std::min;

#include "scan.cu"

using Launcher = std::function<void(void**)>;

template <typename... Parameter>
static Launcher launcher(void (*kernel)(Parameter...)) {
    return [kernel](void** arguments) {
        [&]<size_t... At>(std::index_sequence<At...>) {
            kernel(*static_cast<Parameter*>(arguments[At])...);
        }(std::index_sequence_for<Parameter...>());
    };
}

static std::map<std::string, Launcher> kernels = {
    {"scan", launcher(scan)}, {"refine", launcher(refine)}, {"tighten", launcher(tighten)}, {"gather", launcher(gather)}};

CUresult cuInit(unsigned) { return CUDA_SUCCESS; }

CUresult cuDeviceGet(CUdevice* device, int ordinal) {
    *device = ordinal;
    return CUDA_SUCCESS;
}

CUresult cuDeviceGetAttribute(int* value, CUdevice_attribute attribute, CUdevice) {
    if (attribute != CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR && attribute != CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR) return CUDA_ERROR_INVALID_VALUE;
    *value = attribute == CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR ? 8 : 6;
    return CUDA_SUCCESS;
}

CUresult cuDeviceTotalMem(size_t* bytes, CUdevice) {
    *bytes = MEMORY_BYTES;
    return CUDA_SUCCESS;
}

CUresult cuDevicePrimaryCtxSetFlags(CUdevice, unsigned flags) { return flags == CU_CTX_SCHED_BLOCKING_SYNC ? CUDA_SUCCESS : CUDA_ERROR_INVALID_VALUE; }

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
    const auto has_entry = [ptx](const auto& kernel) { return strstr(static_cast<const char*>(ptx), std::format(".entry {}(", kernel.first).c_str()); };
    return std::ranges::all_of(kernels, has_entry) ? CUDA_SUCCESS : CUDA_ERROR_INVALID_PTX;
}

CUresult cuModuleGetFunction(CUfunction* function, CUmodule, const char* name) {
    if (!kernels.contains(name)) return CUDA_ERROR_NOT_FOUND;
    *function = reinterpret_cast<CUfunction>(&kernels.at(name));
    return CUDA_SUCCESS;
}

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

CUresult cuLaunchKernel(CUfunction function, unsigned columns, unsigned rows, unsigned, unsigned threads, unsigned, unsigned, unsigned, CUstream,
                        void** arguments, void**) {
    if (columns == 0 || rows == 0 || threads == 0 || threads > THREADS_MAX) return CUDA_ERROR_INVALID_VALUE;
    if (fibers.empty()) create_fibers();
    thread_body = [=] { (*reinterpret_cast<Launcher*>(function))(arguments); };
    gridDim = {columns, rows};
    blockDim = {threads, 1};
    for (blockIdx.y = rows; blockIdx.y-- > 0;) {
        for (blockIdx.x = columns; blockIdx.x-- > 0;) run_block();
    }
    return CUDA_SUCCESS;
}
