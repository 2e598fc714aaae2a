//! Backward compatibility tests: the current binary runs on data written by released binaries and replays the
//! requests recorded with them.
//!
//! Each subdirectory is one release. `docs/releases.md` describes the compatibility promise and how to record
//! a release. These tests only use external interfaces: files, command lines, gRPC and HTTP.

#![allow(unreachable_pub, reason = "the submodules only use each other")]

mod binary;
pub mod calls;
mod chart;
mod checks;
mod commands;
mod data;
mod descriptors;
mod features;
mod fixtures;
mod group;
mod http;
mod rebuild;
mod record;
mod routes;
mod rules;
mod stable;
mod steps;
mod surface;

use binary::Binary;
use checks::ReplayMode;
use fixtures::{has_storage_version_2, releases, releases_after_first};

#[test]
fn released_commands_flags_and_grpc_definitions_still_exist() {
    for release in releases() {
        checks::surface(&Binary::current(), &release);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recorded_requests_get_the_same_responses() {
    for release in releases() {
        checks::requests(&Binary::current(), &release, ReplayMode::Bytes).await;
        checks::group_requests(&Binary::current(), &release, ReplayMode::Bytes).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recorded_command_lines_print_the_same_output() {
    for release in releases() {
        checks::requests(&Binary::current(), &release, ReplayMode::Commands).await;
        checks::group_requests(&Binary::current(), &release, ReplayMode::Commands).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn released_http_routes_and_metrics_are_unchanged() {
    for release in releases_after_first() {
        checks::http_routes_and_metrics(&Binary::current(), &release).await;
        checks::member_metrics(&Binary::current(), &release);
    }
}

#[test]
fn recordings_contain_the_formats_of_their_release() {
    let releases: Vec<_> = releases().into_iter().filter(|release| has_storage_version_2(release)).collect();
    assert!(!releases.is_empty(), "no release with storage version 2 is recorded");
    releases.iter().for_each(|release| features::assert_formats(release));
}

#[test]
fn crds_are_compatible_with_released_ones() {
    for release in releases_after_first() {
        chart::check_crds(&release);
    }
}

#[test]
fn helm_values_are_compatible_with_released_ones() {
    for release in releases_after_first() {
        chart::check_values(&release);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_directory_opens_with_all_entries_and_accepts_more() {
    for release in releases() {
        checks::data_directory_reopens(&Binary::current(), &release).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_directory_matches_a_fresh_import_with_any_analyzer_version() {
    for release in releases() {
        rebuild::matches_fresh_import(&Binary::current(), &release).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn metadata_members_restart_on_their_directories() {
    for release in releases() {
        checks::group_restarts(&Binary::current(), &release, &[1]).await;
        checks::group_restarts(&Binary::current(), &release, &[1, 2, 3]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_metadata_group_is_recovered_from_a_backup_or_a_member() {
    for release in releases() {
        checks::lost_group_recovers(&Binary::current(), &release).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_newest_state_is_restored_from_the_archived_log() {
    for release in releases().iter().filter(|release| fixtures::has_storage_version_3(release)) {
        checks::newest_state_restores(&Binary::current(), release).await;
    }
}

#[test]
fn a_data_directory_is_backed_up_before_its_storage_version_is_raised() {
    for release in releases() {
        checks::upgrade_is_backed_up(&Binary::current(), &release);
    }
}

#[test]
fn files_imported_by_a_release_are_not_imported_again() {
    for release in releases() {
        checks::imports_resume(&Binary::current(), &release);
    }
}
