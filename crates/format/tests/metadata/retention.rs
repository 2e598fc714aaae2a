//! Retentions, which are setting values and have their own golden file.

use crate::metadata::{changes, check_damage, check_golden, forge};
use proptest::prelude::*;
use siltstone_format::manifest::{PendingRetention, RETENTION_HOURS_MAX, Retention, RetentionSchedule};

const RETENTIONS: [Retention; 4] =
    [Retention::Forever, Retention::Hours(1), Retention::Hours(720), Retention::Hours(RETENTION_HOURS_MAX)];

fn retention(bytes: &[u8]) -> Result<Retention, String> {
    Retention::decode(bytes).map_err(|error| error.to_string())
}

#[test]
fn retentions_match_version_1_bytes_and_round_trip() {
    let lines: Vec<_> =
        RETENTIONS.iter().map(|retention| (retention.to_string(), retention.encode())).collect();
    check_golden("retention-v1.hex", &lines);
    for ((_, bytes), expected) in lines.iter().zip(RETENTIONS) {
        assert_eq!(retention(bytes), Ok(expected));
        check_damage(bytes, retention);
    }
}

fn schedules() -> [RetentionSchedule; 3] {
    let [forever, hour, month, _] = RETENTIONS.map(Some);
    [(forever, hour), (None, month), (month, None)].map(|(previous, target)| RetentionSchedule {
        target,
        pending: Some(PendingRetention { previous, effective_at_ms: 1_800_000_000_000, entries: 4_096 }),
    })
}

#[test]
fn pending_retentions_match_version_2_bytes_and_round_trip() {
    let line =
        |(number, schedule): (usize, RetentionSchedule)| (number.to_string(), schedule.encode().unwrap());
    let lines: Vec<_> = schedules().into_iter().enumerate().map(line).collect();
    check_golden("retention-v2.hex", &lines);
    for ((_, bytes), expected) in lines.iter().zip(schedules()) {
        assert_eq!(RetentionSchedule::decode(bytes), Ok(expected));
        check_damage(bytes, |bytes| RetentionSchedule::decode(bytes).map_err(|error| error.to_string()));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, failure_persistence: None,
        ..ProptestConfig::default() })]

    #[test]
    fn forged_retention_is_rejected_or_decodes_differently(which: prop::sample::Index, changes in changes()) {
        let forged = forge(&which.get(&RETENTIONS).encode(), &changes);
        if let Ok(read) = retention(&forged) {
            prop_assert_eq!(read.encode(), forged, "equal retentions have equal bytes");
        }
    }

    #[test]
    fn forged_schedule_is_rejected_or_decodes_differently(which: prop::sample::Index, changes in changes()) {
        let forged = forge(&which.get(&schedules()).encode().unwrap(), &changes);
        if let Ok(read) = RetentionSchedule::decode(&forged) {
            prop_assert_eq!(read.encode(), Some(forged));
        }
    }
}
