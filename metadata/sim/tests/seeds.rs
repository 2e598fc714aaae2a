//! Runs a few hundred seeds, and some for each named case. `SILTSTONE_SIM_SEEDS` sets the count, and
//! `SILTSTONE_SIM_FIRST` the first seed.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

use siltstone_sim::sweep::sweep;
use siltstone_sim::{Case, RunOptions, RunOutcome, Sabotage, run};

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap())
}

fn first() -> u64 {
    setting("SILTSTONE_SIM_FIRST", 0)
}

fn failure_report(outcome: &RunOutcome, options: RunOptions) -> String {
    let failure = outcome.failure.as_ref().map(ToString::to_string).unwrap_or_default();
    let recent = &outcome.recent[outcome.recent.len().saturating_sub(40)..];
    format!("{}\nseed {} of case {} broke {failure}", recent.join("\n"), outcome.seed, options.case)
}

fn all_are_sound(seeds: u64, options: RunOptions) {
    let first = first();
    let sum = sweep(first..first + seeds, options, 1, |_, _| {});
    if let Some(outcome) = sum.failed.first() {
        panic!("{}", failure_report(outcome, options));
    }
    assert_eq!(sum.runs, seeds);
    assert!(sum.acknowledged > 10 * seeds, "{} commands in {seeds} runs: nothing went on", sum.acknowledged);
}

#[test]
fn random_faults_break_no_invariant() {
    all_are_sound(setting("SILTSTONE_SIM_SEEDS", 300), RunOptions::default());
}

/// In this seed, a member is removed before it has applied any entry.
#[test]
fn member_without_incarnation_notices_its_removal() {
    let outcome = run(1052, RunOptions::default());
    assert!(outcome.failure.is_none(), "{}", failure_report(&outcome, RunOptions::default()));
}

#[test]
fn each_named_scenario_passes() {
    let seeds = setting("SILTSTONE_SIM_SEEDS", 300).div_ceil(20);
    for case in Case::ALL.into_iter().filter(|case| *case != Case::Random) {
        all_are_sound(seeds, RunOptions { case, ..RunOptions::default() });
    }
}

#[test]
fn same_seed_replays_byte_for_byte() {
    let first = first();
    for seed in first..first + setting("SILTSTONE_SIM_SEEDS", 300).div_ceil(50) {
        let once = run(seed, RunOptions::default());
        // Run it again concurrently with another seed. The runs must not affect each other.
        let other = std::thread::spawn(move || run(seed + 1, RunOptions::default()));
        let again = std::thread::spawn(move || run(seed, RunOptions::default())).join().unwrap();
        other.join().unwrap();
        assert!(once.events > 100, "{} events", once.events);
        assert_eq!(once, again, "seed {seed}");
    }
}

#[test]
fn different_seeds_differ() {
    let (one, other) = (run(1, RunOptions::default()), run(2, RunOptions::default()));
    assert_ne!(one.hash, other.hash);
}

/// Every injected bug must be detected, or the simulation proves nothing.
#[test]
fn each_injected_bug_is_detected() {
    for sabotage in Sabotage::ALL {
        let (seeds, case) = sabotage.found_by();
        let options = RunOptions { sabotage, case, ..RunOptions::default() };
        let sum = sweep(0..seeds, options, 1, |_, _| {});
        let found = sum.failed.first().and_then(|outcome| outcome.failure.as_ref());
        let Some(failure) = found else { panic!("{sabotage} was not found in {seeds} seeds of case {case}") };
        println!("{sabotage} was found after {} seeds: {failure}", sum.runs);
        assert!(sabotage.breaks().contains(&failure.invariant), "{sabotage} was found as {failure}");
    }
}
