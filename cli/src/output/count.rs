//! Prints counts.

use super::{Screen, counted, grouped, printable, remarks, summary};
use crate::args::Output;
use crate::failure::Failure;
use siltstone_proto::v1::{CountByResponse, CountResponse};
use siltstone_render::{count_json, values_json};

pub(crate) fn print(screen: &mut Screen, output: Output, response: &CountResponse) -> Result<(), Failure> {
    if output == Output::Json {
        response.info.iter().for_each(|info| remarks(screen, info));
        return screen.json(&count_json(response));
    }
    if output == Output::Csv {
        screen.csv(["namespace", "count"])?;
        for part in &response.by_namespace {
            screen.csv([&part.namespace, &part.count.to_string()])?;
        }
    } else if output == Output::Raw || response.by_namespace.len() < 2 {
        let text = if output == Output::Raw { response.count.to_string() } else { grouped(response.count) };
        screen.line(&text)?;
    } else {
        let width = response
            .by_namespace
            .iter()
            .map(|part| part.namespace.chars().count())
            .chain([5])
            .max()
            .unwrap_or(5);
        for part in &response.by_namespace {
            screen.line(&format!("{:<width$}  {:>15}", part.namespace, grouped(part.count)))?;
        }
        screen.line(&format!("{:<width$}  {:>15}", "total", grouped(response.count)))?;
    }
    screen.flush()?;
    if let Some(info) = &response.info {
        remarks(screen, info);
    }
    Ok(())
}

/// Reports the entries that the returned values do not account for.
pub(super) fn note_omitted(screen: &mut Screen, response: &CountByResponse) {
    if response.missing > 0 {
        let entries = counted(response.missing, "entry", "entries");
        screen.note(&format!("note: omitted {entries} without the field"));
    }
    if response.values_total > response.values.len() as u64 {
        screen.note(&format!(
            "truncated: the field has {} values; raise --limit",
            grouped(response.values_total)
        ));
    }
}

/// Prints the most frequent values of a field. A table adds up to the total: it has one line for all other
/// values, and one for entries without a value.
pub(crate) fn print_values(
    screen: &mut Screen,
    output: Output,
    field: &str,
    response: &CountByResponse,
) -> Result<(), Failure> {
    let mut values = response.values.iter().map(|value| (value.count, printable(value.value.as_bytes())));
    match output {
        Output::Json => return screen.json(&values_json(response)),
        Output::Csv => {
            screen.csv([field, "count"])?;
            for value in &response.values {
                screen.csv([&value.value, &value.count.to_string()])?;
            }
            note_omitted(screen, response);
            return Ok(());
        }
        Output::Raw => {
            return values.try_for_each(|(count, value)| screen.line(&format!("{count}\t{value}")));
        }
        Output::Table => screen.line(&format!("{:>12} {:>7}  {}", "COUNT", "SHARE", field.to_uppercase()))?,
    }
    let others = counted(
        response.values_total.saturating_sub(response.values.len() as u64),
        "other value",
        "other values",
    );
    let rest = response.values.iter().fold(response.count.saturating_sub(response.missing), |rest, value| {
        rest.saturating_sub(value.count)
    });
    let sums =
        [(rest, screen.paint("2", &format!("({others})"))), (response.missing, screen.paint("2", "(none)"))];
    for (count, value) in values.chain(sums).filter(|(count, _)| *count > 0) {
        screen.line(&format!(
            "{:>12} {:>6.1}%  {value}",
            grouped(count),
            100.0 * count as f64 / response.count as f64
        ))?;
    }
    let what = format!(
        "{} with {}",
        counted(response.count, "entry", "entries"),
        counted(response.values_total, "value", "values")
    );
    summary(screen, &what, response.info.as_ref())
}
