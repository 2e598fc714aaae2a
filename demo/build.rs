//! Uses the build dependencies, which are listed only for their features, so that cargo does not warn.

use {syn as _, syn2 as _};

fn main() {}
