// The kernels of an exact search for a batch of queries. src/gpu/codes.rs explains the codes and the bounds,
// and src/gpu/cuda/layout.rs has the same structures and constants. After a change, run ./build.
//
// A batch takes a few steps over growing samples of its stripes. In each, `scan` finds the rows that may be
// within a query's radius, `refine` bounds their distances, and `tighten` shrinks the radius to the last of
// the nearest rows. Scores are never stored, because they would be larger than the codes.

#include "instructions.h"

constexpr unsigned STRIPE_ROWS = 2048;
constexpr unsigned QUERIES_MAX = 128;
constexpr unsigned SCAN_WARPS = 4;
constexpr unsigned TIGHTEN_THREADS = 256;
constexpr unsigned NO_ROWS = 0xffffffff, ALL_ROWS = 0xfffffffe;
constexpr float COSINE_ROUNDING = 4e-6f;
constexpr unsigned ALL_LANES = 0xffffffff;

// A warp multiplies a slab of rows with groups of queries, 64 elements at a time.
constexpr unsigned SLAB_ROWS = 32, GROUP_QUERIES = 16, GROUPS_MAX = QUERIES_MAX / GROUP_QUERIES;
// One instruction takes a tile of its rows. A lane gets the products of two of them with two of the queries.
constexpr unsigned TILE_ROWS = 8, SLAB_TILES = SLAB_ROWS / TILE_ROWS;

struct RowTerms {
    float scale, error, step;
};

struct Part {
    // Both are [row][16 elements].
    const int4 *high, *low;
    const long long* times;
    const RowTerms* terms;
    const unsigned* visible;
    unsigned long long rows;
};

struct Stripe {
    long long first_time, last_time;
    unsigned part, first_row;
};

struct __align__(16) Query {
    long long first_time, last_time;
    float error, half_length, radius;
    unsigned limit;
    // The first `kept` matches are from earlier steps. `count` includes those that did not fit.
    unsigned kept, count;
    unsigned has_overflowed, padding;
};

struct Match {
    unsigned part, row;
    float low, high;
};

struct Batch {
    // Padded to QUERIES_MAX, like their codes.
    Query* queries;
    // [64 elements][group][32 elements][lane], with the operand of that lane for `multiply_add`.
    const int4* query_codes;
    // [query][element].
    const float4* query_vectors;
    const Part* parts;
    // [part][query]: NO_ROWS, ALL_ROWS, or where its bitmap begins in `filters`.
    const unsigned* selections;
    const unsigned* filters;
    // [query][matches_max].
    Match* matches;
    unsigned matches_max, query_count;
    // The padded dimension, divided by 16.
    unsigned words;
    // The error of a refined distance, as multiples of the row's step and of the distance.
    float step_error, sum_error;
    unsigned padding;
};

// Adds a row to the queries for which it passed the test of its codes, unless their filters exclude it. `hits`
// has a bit for every eighth query from `first_query` on.
__device__ __forceinline__ void add_matches(const Batch& batch, unsigned part, unsigned row, unsigned first_query,
                                            unsigned hits) {
    for (; hits != 0; hits &= hits - 1) {
        const unsigned number = first_query + (__ffs(hits) - 1) * 8;
        const unsigned filter = batch.selections[part * batch.query_count + number];
        if (filter != ALL_ROWS && !(batch.filters[filter + row / 32] >> row % 32 & 1)) continue;
        Query& query = batch.queries[number];
        const long long time = batch.parts[part].times[row];
        if (time < query.first_time || time > query.last_time) continue;
        const unsigned place = atomicAdd(&query.count, 1u);
        if (place < batch.matches_max) batch.matches[number * batch.matches_max + place] = Match{part, row, 0, 0};
    }
}

// Compares a warp's share of a stripe with adjacent groups of queries. The products stay in registers, so the
// number of groups is a constant. `wanted` has a bit for each of the lane's queries in the whole batch.
template <unsigned GROUPS>
__device__ __forceinline__ void scan_slabs(const Batch& batch, const Stripe& stripe, unsigned wanted,
                                           unsigned first_group) {
    const Part part = batch.parts[stripe.part];
    const unsigned lane = threadIdx.x % 32, words = batch.words;
    first_group = min(first_group, GROUPS_MAX - GROUPS);
    wanted >>= 2 * first_group;
    const unsigned first_query = first_group * GROUP_QUERIES + lane / 4;
    const unsigned end = min(stripe.first_row + STRIPE_ROWS, (unsigned)part.rows);
    constexpr unsigned STRIDE = SCAN_WARPS * SLAB_ROWS;
    for (unsigned slab = stripe.first_row + threadIdx.x / 32 * SLAB_ROWS; slab < end; slab += STRIDE) {
        const int4* codes[SLAB_TILES];
        int4 next[SLAB_TILES];
#pragma unroll
        for (unsigned tile = 0; tile < SLAB_TILES; tile++) {
            const unsigned row = min(slab + tile * TILE_ROWS + lane / 4, end - 1);
            codes[tile] = part.high + (unsigned long long)row * words + lane % 4;
            next[tile] = load_once(codes[tile]);
        }
        const RowTerms* terms = part.terms + min(slab + lane, end - 1);
        const float own_scale = __ldg(&terms->scale), own_error = __ldg(&terms->error);
        const unsigned visible = __ldg(part.visible + slab / 32);
        // The few warps of a multiprocessor cannot wait for enough loads to use the memory's bandwidth.
        const int4* following = part.high + (unsigned long long)(slab + STRIDE) * words + lane * 4;
        const bool has_following = slab + STRIDE + SLAB_ROWS <= end;

        int dots[GROUPS][SLAB_TILES][4] = {};
#pragma unroll 1
        for (unsigned word = 0; word < words; word += 4) {
            int4 rows[SLAB_TILES];
#pragma unroll
            for (unsigned tile = 0; tile < SLAB_TILES; tile++) {
                rows[tile] = next[tile];
                next[tile] = load_once(codes[tile] + min(word + 4, words - 4));
            }
            if (has_following) prefetch(following + word * SLAB_ROWS);
            const int4* queries = batch.query_codes + word * QUERIES_MAX + first_group * 64 + lane;
#pragma unroll
            for (unsigned half = 0; half < 2 * GROUPS; half++) {
                const int4 query = __ldg(queries + half * 32);
#pragma unroll
                for (unsigned tile = 0; tile < SLAB_TILES; tile++) {
                    const int4 row = rows[tile];
                    multiply_add(dots[half / 2][tile], query, half % 2 == 0 ? int2{row.x, row.y} : int2{row.z, row.w});
                }
            }
        }

        // One error serves all rows of the lane, so that a pair takes only a product and a comparison.
        float scales[2 * SLAB_TILES], error = 0;
        const auto offset_of = [lane](unsigned at) { return at / 2 * TILE_ROWS + lane % 4 * 2 + at % 2; };
#pragma unroll
        for (unsigned at = 0; at < 2 * SLAB_TILES; at++) {
            scales[at] = __shfl_sync(ALL_LANES, own_scale, offset_of(at));
            error = fmaxf(error, __shfl_sync(ALL_LANES, own_error, offset_of(at)));
        }
        unsigned hits[2 * SLAB_TILES] = {};
#pragma unroll
        for (unsigned bit = 0; bit < 2 * GROUPS; bit++) {
            const Query& query = (batch.queries + first_query)[bit * 8];
            const auto [query_error, half_length, radius, _] = __ldg(reinterpret_cast<const float4*>(&query.error));
            const float reach = radius + query_error + error;
            const float least = half_length * (2 - 2 * COSINE_ROUNDING - reach * reach);
#pragma unroll
            for (unsigned at = 0; at < 2 * SLAB_TILES; at++) {
                if (dots[bit / 2][at / 2][bit % 2 * 2 + at % 2] * scales[at] >= least) hits[at] |= 1u << bit;
            }
        }
#pragma unroll
        for (unsigned at = 0; at < 2 * SLAB_TILES; at++) {
            if (!(visible >> offset_of(at) & 1)) continue;
            add_matches(batch, stripe.part, slab + offset_of(at), first_query, hits[at] & wanted);
        }
    }
}

// A block has one stripe, and skips the groups before the first and after the last query that wants it.
extern "C" __global__ void __launch_bounds__(SCAN_WARPS * 32) scan(const Batch batch, const Stripe* stripes) {
    const Stripe stripe = stripes[blockIdx.x];
    const unsigned lane = threadIdx.x % 32;
    unsigned wanted = 0, first_group = GROUPS_MAX, end_group = 0;
    for (unsigned first = 0; first < batch.query_count; first += 32) {
        const unsigned number = first + lane;
        const bool wants = number < batch.query_count &&
                           batch.selections[stripe.part * batch.query_count + number] != NO_ROWS &&
                           batch.queries[number].first_time <= stripe.last_time &&
                           batch.queries[number].last_time >= stripe.first_time;
        unsigned group = first / GROUP_QUERIES;
        for (unsigned bits = __ballot_sync(ALL_LANES, wants); bits != 0; bits >>= GROUP_QUERIES, group++) {
            if ((bits & 0xffff) == 0) continue;
            const unsigned own = bits >> lane / 4;
            wanted |= (own & 1 | own >> 7 & 2) << group * 2;
            first_group = min(first_group, group);
            end_group = group + 1;
        }
    }
    if (end_group == 0) return;
    if (end_group - first_group <= GROUPS_MAX / 4) {
        scan_slabs<GROUPS_MAX / 4>(batch, stripe, wanted, first_group);
    } else if (end_group - first_group <= GROUPS_MAX / 2) {
        scan_slabs<GROUPS_MAX / 2>(batch, stripe, wanted, first_group);
    } else {
        scan_slabs<GROUPS_MAX>(batch, stripe, wanted, first_group);
    }
}

// Returns the squared distance between four elements of a query and of a row.
__device__ __forceinline__ float squares(float4 query, int high, int low, float step) {
    const float elements[] = {query.x, query.y, query.z, query.w};
    float sum = 0;
#pragma unroll
    for (unsigned at = 0; at < 4; at++) {
        const int code = (signed char)(high >> 8 * at) * 256 + (signed char)(low >> 8 * at);
        const float difference = elements[at] - code * step;
        sum += difference * difference;
    }
    return sum;
}

// Bounds the distances of the new matches from both bytes of their codes. A query has a row of blocks.
extern "C" __global__ void refine(const Batch batch) {
    const Query& query = batch.queries[blockIdx.y];
    const float4* vector = batch.query_vectors + blockIdx.y * batch.words * 4;
    const unsigned end = min(query.count, batch.matches_max);
    for (unsigned at = query.kept + blockIdx.x * blockDim.x + threadIdx.x; at < end; at += gridDim.x * blockDim.x) {
        Match& match = batch.matches[blockIdx.y * batch.matches_max + at];
        const Part& part = batch.parts[match.part];
        const unsigned long long first = (unsigned long long)match.row * batch.words;
        const float step = part.terms[match.row].step;
        float sum = 0;
#pragma unroll 2
        for (unsigned word = 0; word < batch.words; word++) {
            const int4 high = __ldg(part.high + first + word), low = __ldg(part.low + first + word);
            const float4* elements = vector + word * 4;
            sum += squares(elements[0], high.x, low.x, step) + squares(elements[1], high.y, low.y, step) +
                   squares(elements[2], high.z, low.z, step) + squares(elements[3], high.w, low.w, step);
        }
        const float distance = sqrtf(sum);
        const float error = step * batch.step_error + (1 + distance) * batch.sum_error;
        match.low = distance - error;
        match.high = distance + error;
    }
}

// Shrinks the radius to the upper bound of the last wanted row, and keeps the matches within it. A query has a
// block.
extern "C" __global__ void __launch_bounds__(TIGHTEN_THREADS) tighten(const Batch batch) {
    __shared__ unsigned counts[TIGHTEN_THREADS], prefix, rank, kept;
    Query& query = batch.queries[blockIdx.x];
    Match* matches = batch.matches + blockIdx.x * batch.matches_max;
    const unsigned count = min(query.count, batch.matches_max);
    if (query.count == query.kept) return;
    float radius = query.radius;
    if (threadIdx.x == 0) prefix = 0, rank = query.limit, kept = 0;
    __syncthreads();

    if (count >= query.limit) {
        // A radix selection, one byte at a time. The bits of positive floats order like their values.
        for (int shift = 24; shift >= 0; shift -= 8) {
            counts[threadIdx.x] = 0;
            __syncthreads();
            for (unsigned at = threadIdx.x; at < count; at += TIGHTEN_THREADS) {
                const unsigned bits = __float_as_uint(matches[at].high) >> shift;
                if (bits >> 8 == prefix) atomicAdd(&counts[bits & 0xff], 1u);
            }
            __syncthreads();
            if (threadIdx.x == 0) {
                unsigned byte = 0, left = rank;
                for (; counts[byte] < left; byte++) left -= counts[byte];
                prefix = prefix << 8 | byte, rank = left;
            }
            __syncthreads();
        }
        radius = fminf(radius, __uint_as_float(prefix));
    }

    // A match moves only to a place that was read before the barrier.
    for (unsigned first = 0; first < count; first += TIGHTEN_THREADS) {
        const Match match = matches[min(first + threadIdx.x, count - 1)];
        __syncthreads();
        if (first + threadIdx.x < count && match.low <= radius) matches[atomicAdd(&kept, 1u)] = match;
    }
    __syncthreads();
    if (threadIdx.x == 0) {
        query.has_overflowed |= query.count > batch.matches_max;
        query.radius = radius;
        query.kept = query.count = kept;
    }
}

// Concatenates the matches of the queries that have at most `kept_max`, so that one copy returns them. A query
// has a block.
extern "C" __global__ void gather(const Batch batch, Match* results, unsigned kept_max) {
    for (unsigned earlier = 0; earlier < blockIdx.x; earlier++) {
        if (batch.queries[earlier].kept <= kept_max) results += batch.queries[earlier].kept;
    }
    const unsigned kept = batch.queries[blockIdx.x].kept;
    for (unsigned at = threadIdx.x; at < kept && kept <= kept_max; at += blockDim.x) {
        results[at] = batch.matches[blockIdx.x * batch.matches_max + at];
    }
}
