//! OR over many sets. A chunk present in only one set is copied or counted directly; only shared
//! chunks are merged into a block.

use super::upper::{PAGE_ORDINALS, ones};
use super::{Block, RowSet, kernels};

/// The accumulated rows for one ordinal of the current page.
#[derive(Clone, Copy)]
enum Slot {
    /// Present in one set: the index of the set and of its container.
    Single(u32, usize),
    /// Present in several sets: the index of the block that holds their rows.
    Gathered(usize),
}

/// The union of the current page across all sets.
struct Page {
    present: [u64; PAGE_ORDINALS as usize / 64],
    slots: Vec<Slot>,
    blocks: Vec<Block>,
}

impl Page {
    fn new() -> Self {
        Self {
            present: [0; PAGE_ORDINALS as usize / 64],
            slots: vec![Slot::Gathered(0); PAGE_ORDINALS as usize],
            blocks: Vec::new(),
        }
    }

    fn clear(&mut self) {
        self.present = [0; PAGE_ORDINALS as usize / 64];
        self.blocks.clear();
    }

    fn add(&mut self, sets: &[&RowSet], bit: u32, set: u32, index: usize) {
        let mask = 1_u64 << (bit % 64);
        let word = &mut self.present[bit as usize / 64];
        let slot = &mut self.slots[bit as usize];
        if *word & mask == 0 {
            *word |= mask;
            *slot = Slot::Single(set, index);
            return;
        }
        let block = match *slot {
            Slot::Gathered(block) => block,
            Slot::Single(first, at) => {
                self.blocks.push(sets[first as usize].lowers.get(at).to_block());
                *slot = Slot::Gathered(self.blocks.len() - 1);
                self.blocks.len() - 1
            }
        };
        sets[set as usize].lowers.get(index).or_into(&mut self.blocks[block]);
    }
}

/// Merges the sets page by page and calls `take` with each page and its number.
fn gather<F>(sets: &[&RowSet], mut take: F)
where
    F: FnMut(u32, &Page),
{
    let mut next: Vec<usize> = vec![0; sets.len()];
    let mut gathered = Page::new();
    let page_at = |set: usize, next: &[usize]| sets[set].upper.pages.get(next[set]);
    while let Some(number) =
        (0..sets.len()).filter_map(|set| page_at(set, &next).map(|page| page.number)).min()
    {
        gathered.clear();
        for set in 0..sets.len() {
            let Some(page) = page_at(set, &next).filter(|page| page.number == number) else { continue };
            let mut index = page.rank;
            for (word, bits) in (0_u32..).zip(page.bits) {
                for bit in ones(bits) {
                    gathered.add(sets, word * 64 + bit, set as u32, index);
                    index += 1;
                }
            }
            next[set] += 1;
        }
        take(number, &gathered);
    }
}

impl RowSet {
    /// The rows in any of `sets`.
    #[must_use]
    pub fn or_all(sets: &[&Self]) -> Self {
        match sets {
            [] => return Self::default(),
            [one] => return (*one).clone(),
            [a, b] => return a.or(b),
            _ => {}
        }
        let kernels = kernels::active();
        let mut out = Self::default();
        gather(sets, |number, page| {
            for (word, bits) in (0_u32..).zip(page.present) {
                for bit in ones(bits) {
                    match page.slots[(word * 64 + bit) as usize] {
                        Slot::Single(set, index) => out.lowers.push(sets[set as usize].lowers.get(index)),
                        Slot::Gathered(block) => {
                            out.lowers.push_block_with(|out| {
                                *out = page.blocks[block];
                                kernels.count(out)
                            });
                        }
                    }
                    out.note(number * PAGE_ORDINALS + word * 64 + bit);
                }
            }
        });
        out
    }
}
