// Compares int8 codes of rows with those of a batch of queries, and reports only the pairs that pass the query's cutoff: a table of all scores
// would be larger than the codes. Dot products are whole numbers, so they are the same as on a CPU.
//
// A thread has one row and one group of queries. Threads share nothing but the count of matches, so emulator.cpp runs them one after another.
// Layouts and QUERY_GROUP are those of src/cuda/mod.rs. After a change, run ./build.

constexpr unsigned QUERY_GROUP = 16;
constexpr unsigned NO_FILTER = 0xffffffff;

struct Term {
    float scale, error;
};

struct Query {
    float scale, error_factor, least;
    // Where its bit set begins in `filters`.
    unsigned filter;
};

struct Match {
    unsigned query, row;
    int dot;
};

// `codes` is [word][row], so that the threads of a warp read neighbouring words. `query_codes` is [query][word].
// Matches beyond `matches_max` are counted and not written.
extern "C" __global__ void scan(const int4* __restrict__ codes, const Term* __restrict__ terms, const int4* __restrict__ query_codes,
                                const Query* __restrict__ queries, const unsigned char* __restrict__ filters, unsigned* match_count, Match* matches,
                                unsigned rows, unsigned words, unsigned query_count, unsigned row_start, unsigned row_end, unsigned matches_max) {
    // Neighbouring blocks have the same rows, so that all but one find them in the L2 cache.
    const unsigned groups = (query_count + QUERY_GROUP - 1) / QUERY_GROUP;
    const unsigned first = blockIdx.x % groups * QUERY_GROUP;
    const unsigned row = row_start + blockIdx.x / groups * blockDim.x + threadIdx.x;
    if (row >= row_end) return;

    int dots[QUERY_GROUP] = {};
    for (unsigned word = 0; word < words; word++) {
        const int4 a = codes[(unsigned long long)word * rows + row];
#pragma unroll
        for (unsigned at = 0; at < QUERY_GROUP; at++) {
            if (first + at >= query_count) continue;
            const int4 b = query_codes[(first + at) * words + word];
            dots[at] = __dp4a(a.x, b.x, __dp4a(a.y, b.y, __dp4a(a.z, b.z, __dp4a(a.w, b.w, dots[at]))));
        }
    }

    const Term term = terms[row];
#pragma unroll
    for (unsigned at = 0; at < QUERY_GROUP; at++) {
        if (first + at >= query_count) continue;
        const Query query = queries[first + at];
        if (dots[at] * query.scale * term.scale + query.error_factor * term.error < query.least) continue;
        if (query.filter != NO_FILTER && !(filters[query.filter + row / 8] >> row % 8 & 1)) continue;
        const unsigned place = atomicAdd(match_count, 1u);
        if (place < matches_max) matches[place] = Match{first + at, row, dots[at]};
    }
}
