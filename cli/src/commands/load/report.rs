//! Latency by request rate: printed one line per step during the run, or as JSON or CSV at the end.

use super::step::{LoadStep, StepMeasurement};
use crate::args::Output;
use crate::failure::Failure;
use crate::output::Screen;
use serde_json::{Value, json};
use std::time::Duration;

/// Labels of the logarithmic axis, which runs from 1 ms to 10 s.
const MARKS: [&str; 4] = ["1ms", "10ms", "100ms", "1s"];
const DECADE_COLUMNS: usize = 7;
const COLUMNS: usize = MARKS.len() * DECADE_COLUMNS;

fn ms(duration: Duration) -> f64 {
    duration.as_micros() as f64 / 1e3
}

pub(super) fn print_step(screen: &mut Screen, step: &LoadStep, is_first: bool) -> Result<(), Failure> {
    let mut parts = step.parts();
    let Some((name, rising)) = parts.next() else { return Ok(()) };
    let beside = parts.next().map(|(_, writes)| format!(" {:>9.1}", ms(writes.latency(0.99))));
    if is_first {
        let axis = MARKS.map(|mark| format!("{mark:DECADE_COLUMNS$}")).concat();
        let beside = if beside.is_some() { " write p99" } else { "" };
        screen.line(&screen.paint(
            "1",
            &format!("{name:>6}/s answered  p50 ms  p99 ms{beside} failed {}", axis.trim_end()),
        ))?;
    }
    let (p50, p99, failed) =
        (rising.latency(0.5), rising.latency(0.99), step.parts().map(|(_, part)| part.failed()).sum::<u64>());
    let bar = screen
        .paint(if step.holds() { "32" } else { "31" }, bar(p50, p99, rising.schedule.p99_max).trim_end());
    let (rate, succeeded, beside) = (step.rate, rising.succeeded_per_s(), beside.unwrap_or_default());
    screen.line(&format!(
        "{rate:>8.1} {succeeded:>8.1} {:>7.1} {:>7.1}{beside} {failed:>6} {bar}",
        ms(p50),
        ms(p99)
    ))?;
    if let Some(error) = step.first_error() {
        screen.note(&format!("note: first error: {error}"));
    }
    match step.queue.filter(|queue| !queue.is_steady).map(|queue| queue.lows) {
        Some([Some(before), Some(after)]) => {
            screen.note(&format!("note: the build queue grew from {before} to {after} entries"))
        }
        Some(_) => screen.note("note: the server did not report its build queue in time"),
        None => {}
    }
    if !step.holds() && rising.send_lag_max > rising.schedule.p99_max / 2 {
        screen.note(&format!(
            "note: requests were sent up to {:.0} ms late; the load generator's machine may be the \
             bottleneck",
            ms(rising.send_lag_max)
        ));
    }
    screen.flush()
}

fn bar(p50: Duration, p99: Duration, bound: Duration) -> String {
    let column_of =
        |latency| ((ms(latency).max(1.0).log10() * DECADE_COLUMNS as f64).round() as usize).min(COLUMNS - 1);
    let cell = |column| match column {
        _ if column == column_of(bound) => '│',
        _ if column <= column_of(p50) => '█',
        _ if column <= column_of(p99) => '░',
        _ => ' ',
    };
    (0..COLUMNS).map(cell).collect()
}

pub(super) fn print_best(screen: &mut Screen, best: &LoadStep, is_past_knee: bool) -> Result<(), Failure> {
    let Some((name, rising)) = best.parts().next() else { return Ok(()) };
    screen.line(&format!("█ p50   ░ p99   │ target of {:?}\n", rising.schedule.p99_max))?;
    let more = if is_past_knee { "" } else { "; the run ended before the knee" };
    screen.line(&format!(
        "sustained {:.1} {name} per second at a p99 of {:.1} ms{more}",
        rising.succeeded_per_s(),
        ms(rising.latency(0.99))
    ))
}

fn measurement_json(part: &StepMeasurement) -> Value {
    json!({
        "requests": part.requests,
        "failed": part.failed(),
        "answered_per_s": part.succeeded_per_s(),
        "p50_ms": ms(part.latency(0.5)),
        "p90_ms": ms(part.latency(0.9)),
        "p99_ms": ms(part.latency(0.99)),
        "max_ms": ms(part.latency(1.0)),
        "p99_bound_ms": ms(part.schedule.p99_max),
        "send_lag_max_ms": ms(part.send_lag_max),
        "first_error": part.first_error,
    })
}

pub(super) fn print_csv(screen: &mut Screen, steps: &[LoadStep]) -> Result<(), Failure> {
    let records = steps.iter().flat_map(|step| {
        step.parts().map(move |(kind, part)| {
            let mut record = measurement_json(part);
            record["rate"] = json!(step.rate);
            record["held"] = json!(step.holds());
            record["kind"] = json!(kind);
            record
        })
    });
    let columns = "rate,held,kind,requests,failed,answered_per_s,p50_ms,p90_ms,p99_ms,max_ms";
    screen.records(Output::Csv, columns, records)
}

pub(super) fn json(steps: &[LoadStep], best: Option<&LoadStep>, is_past_knee: bool) -> Value {
    let of_step = |step: &LoadStep| {
        json!({
            "rate": step.rate, "held": step.holds(), "reads": step.reads.as_ref().map(measurement_json),
            "writes": step.writes.as_ref().map(measurement_json),
            "queue": step.queue.map(|queue| json!({"lows": queue.lows, "is_steady": queue.is_steady})),
        })
    };
    json!({"steps": steps.iter().map(of_step).collect::<Vec<_>>(), "best": best.map(of_step),
        "past_knee": is_past_knee})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latency_bar_aligns_with_its_scale() {
        let [p50, p99, bound] = [10, 100, 1_000].map(Duration::from_millis);
        assert_eq!(bar(p50, p99, bound), "████████░░░░░░░      │      ");
        assert_eq!(bar(Duration::ZERO, Duration::MAX, p50), "█░░░░░░│░░░░░░░░░░░░░░░░░░░░");
    }
}
