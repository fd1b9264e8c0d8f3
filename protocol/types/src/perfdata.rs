//! Parses the output of monitoring plugins (Nagios format): a summary, long output and performance
//! data.
//!
//! The first line is `TEXT | DATA`. Long output follows on the next lines, and more data after
//! another `|`. Data is written as `'label'=value[unit];[warn];[crit];[min];[max]`, where warn and
//! crit are ranges.
//!
//! See <https://www.monitoring-plugins.org/doc/guidelines.html>, sections 2.6 and 2.7.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Maximum number of metrics from one output. Further metrics are ignored.
pub const DATA_MAX: usize = 256;

#[derive(Debug, Clone, Default, PartialEq)]
pub struct PluginOutput {
    /// The first line that is not empty, without performance data.
    pub summary: String,
    /// The lines after the first one, without performance data.
    pub long: String,
    pub data: Vec<Datum>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Datum {
    pub label: String,
    /// `None` if the plugin could not determine the value (`U`).
    pub value: Option<f64>,
    /// For example `s`, `ms`, `%`, `B`, `KB`, or `c` for a counter. Empty for a plain number.
    pub unit: String,
    pub warn: Option<Range>,
    pub crit: Option<Range>,
    pub min: Option<f64>,
    pub max: Option<f64>,
}

/// A range of values. `10` means 0 to 10, `10:` means 10 or more, `~:5` means up to 5, and `10:20`
/// means 10 to 20. Values outside the range cause an alert. With `@10:20`, values inside do.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Range {
    /// The lower end, which is part of the range. `None`: no limit.
    pub from: Option<f64>,
    /// The upper end, which is part of the range. `None`: no limit.
    pub to: Option<f64>,
    pub inside: bool,
}

impl Range {
    pub fn parse(text: &str) -> Option<Self> {
        let (inside, text) = text.strip_prefix('@').map_or((false, text), |rest| (true, rest));
        let (from, to) = match text.split_once(':') {
            None => (Some(0.0), Some(number(text)?)),
            Some((from, to)) => {
                let from = match from {
                    "~" => None,
                    "" => Some(0.0),
                    from => Some(number(from)?),
                };
                (from, if to.is_empty() { None } else { Some(number(to)?) })
            }
        };
        let ordered = from.zip(to).is_none_or(|(from, to)| from <= to);
        ordered.then_some(Self { from, to, inside })
    }

    pub fn alerts(&self, value: f64) -> bool {
        let within =
            self.from.is_none_or(|from| value >= from) && self.to.is_none_or(|to| value <= to);
        within == self.inside
    }
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.inside {
            f.write_str("@")?;
        }
        match self.from {
            None => f.write_str("~:")?,
            Some(0.0) if self.to.is_some() => {}
            Some(from) => write!(f, "{from}:")?,
        }
        self.to.map_or(Ok(()), |to| write!(f, "{to}"))
    }
}

impl PluginOutput {
    /// Parses any output without errors. Text that is not performance data stays text, and invalid
    /// data is ignored.
    pub fn parse(output: &str) -> Self {
        let output = crate::text::without_colors(output);
        let mut lines = output.lines().map(str::trim_end).skip_while(|line| line.is_empty());
        let mut parsed = Self::default();
        let Some(first) = lines.next() else { return parsed };
        let (text, data) = split(first).unwrap_or((first, ""));
        parsed.summary = text.trim().to_owned();
        parsed.read_data(data);
        let mut long: Vec<&str> = Vec::new();
        let mut in_data = false;
        for line in lines {
            if let Some((text, data)) = split(line) {
                in_data = true;
                parsed.read_data(data);
                long.extend(Some(text.trim_end()).filter(|text| !text.is_empty()));
            } else if in_data && read_data(line).next().is_some() {
                parsed.read_data(line);
            } else {
                long.push(line);
            }
        }
        parsed.long = long.join("\n").trim_end().to_owned();
        parsed
    }

    fn read_data(&mut self, text: &str) {
        self.data.extend(read_data(text).take(DATA_MAX - self.data.len()));
    }
}

/// The valid data in a text. Some plugins separate them with commas.
fn read_data(mut rest: &str) -> impl Iterator<Item = Datum> {
    let items = std::iter::from_fn(move || {
        let (one, after) = next_datum(rest.trim_start())?;
        rest = after;
        Some(one)
    });
    items.filter_map(|one| Datum::parse(one.strip_suffix(',').unwrap_or(one)))
}

impl Datum {
    pub fn parse(text: &str) -> Option<Self> {
        let (label, rest) = label(text)?;
        let mut fields = rest.split(';');
        let (value, unit) = value(fields.next()?)?;
        // Some plugins repeat the unit in each field.
        let mut field = || {
            let field = fields.next().map(|field| field.strip_suffix(&unit).unwrap_or(field));
            field.filter(|field| !field.is_empty())
        };
        let (warn, crit) = (field().map(Range::parse), field().map(Range::parse));
        let (min, max) = (field().map(number), field().map(number));
        Some(Self {
            label,
            value,
            unit,
            warn: warn.flatten(),
            crit: crit.flatten(),
            min: min.flatten(),
            max: max.flatten(),
        })
    }
}

/// Splits a line at the first `|` into text and data. `None` if the `|` is part of the text: no
/// valid data follows, or it is in a table.
fn split(line: &str) -> Option<(&str, &str)> {
    let (text, data) = line.split_once('|')?;
    let (text, data) = match data.rsplit_once('|') {
        Some((_, last))
            if read_data(last).next().is_some()
                && !data[..data.len() - last.len()].contains('=') =>
        {
            (&line[..line.len() - last.len() - 1], last)
        }
        Some(_) | None => (text, data),
    };
    (data.trim().is_empty() || read_data(data).next().is_some()).then_some((text, data))
}

/// Splits a text after its first datum. As in Monitoring::Plugin, a label ends at `=`, even if it has
/// spaces, and a value ends at white space.
fn next_datum(text: &str) -> Option<(&str, &str)> {
    let after_label = match text.strip_prefix('\'').and_then(|_| label(text)) {
        Some((_, rest)) => text.len() - rest.len(),
        None => text.find('=')?,
    };
    let end =
        text[after_label..].find(char::is_whitespace).map_or(text.len(), |end| after_label + end);
    Some(text.split_at(end))
}

/// Parses a label and returns the text after its `=`. Inside quotes, `''` means one quote.
fn label(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('\'') else {
        let (label, rest) = text.split_once('=')?;
        return (!label.is_empty()).then(|| (label.to_owned(), rest));
    };
    let mut from = 0;
    loop {
        let end = from + quoted.get(from..)?.find('\'')?;
        let after = quoted.get(end + 1..)?;
        if !after.starts_with('\'') {
            let label = quoted.get(..end)?.replace("''", "'");
            let rest = after.strip_prefix('=')?;
            return (!label.is_empty()).then_some((label, rest));
        }
        from = end + 2;
    }
}

/// Parses a number and its unit, or `U` for an unknown value.
fn value(text: &str) -> Option<(Option<f64>, String)> {
    if text == "U" {
        return Some((None, String::new()));
    }
    let end = text
        .char_indices()
        .find(|(_, c)| !c.is_ascii_digit() && !"+-.,".contains(*c))
        .map_or(text.len(), |(place, _)| place);
    // An `e` is only an exponent if digits follow it, unlike in `5EB`.
    let end = match text.get(end..) {
        Some(rest) if rest.starts_with(['e', 'E']) => {
            let digits = rest[1..].trim_start_matches(['+', '-']);
            let count = digits.bytes().take_while(u8::is_ascii_digit).count();
            if count > 0 { end + (rest.len() - digits.len()) + count } else { end }
        }
        Some(_) | None => end,
    };
    let (digits, unit) = text.split_at(end);
    let value = number(digits)?;
    let plain = unit.chars().all(|c| c.is_alphanumeric() || "%/°²³_".contains(c));
    plain.then(|| (Some(value), unit.to_owned()))
}

/// Parses a finite number. Some plugins print a decimal comma.
fn number(text: &str) -> Option<f64> {
    let text = text.trim().replace(',', ".");
    let begins =
        text.trim_start_matches(['+', '-']).starts_with(|c: char| c.is_ascii_digit() || c == '.');
    text.parse().ok().filter(|value: &f64| begins && value.is_finite())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn range(text: &str) -> Range {
        Range::parse(text).unwrap_or_else(|| panic!("{text} is a range"))
    }

    #[test]
    fn threshold_ranges_alert_as_the_plugin_guidelines_say() {
        for (text, quiet, alarming) in [
            ("10", vec![0.0, 5.0, 10.0], vec![-0.1, 10.1]),
            ("10:", vec![10.0, 1e9], vec![9.9, -5.0]),
            ("~:10", vec![-1e9, 10.0], vec![10.1]),
            ("10:20", vec![10.0, 20.0], vec![9.9, 20.1]),
            ("@10:20", vec![9.9, 20.1], vec![10.0, 15.0, 20.0]),
            ("~:5", vec![5.0, -3.0], vec![5.5]),
            (":7", vec![0.0, 7.0], vec![-1.0, 8.0]),
            ("-5:-1", vec![-3.0], vec![0.0]),
        ] {
            let range = range(text);
            for value in quiet {
                assert!(!range.alerts(value), "{text} {value}");
            }
            for value in alarming {
                assert!(range.alerts(value), "{text} {value}");
            }
        }
        for text in ["", "20:10", "a", "1:b", "@", "~", "inf", "1:nan"] {
            assert_eq!(Range::parse(text), None, "{text}");
        }
    }

    #[test]
    fn range_round_trips_through_text() {
        for text in ["10", "10:", "~:10", "10:20", "@10:20", "~:", "-5:-1"] {
            assert_eq!(range(text).to_string(), text);
        }
    }

    #[test]
    fn example_from_the_plugin_guidelines_is_parsed() {
        let output = PluginOutput::parse(
            "DISK OK - free space: / 3326 MB (56%); | /=2643MB;5948;5958;0;5968\n\
             / 15272 MB (77%);\n\
             /boot 68 MB (69%);\n\
             /home 69357 MB (27%); | /boot=68MB;88;93;0;98\n\
             /home=69357MB;253404;253409;0;253414\n\
             '/var/log me'=818MB;970;975;0;980\n",
        );
        assert_eq!(output.summary, "DISK OK - free space: / 3326 MB (56%);");
        assert_eq!(output.long, "/ 15272 MB (77%);\n/boot 68 MB (69%);\n/home 69357 MB (27%);");
        let labels: Vec<&str> = output.data.iter().map(|datum| datum.label.as_str()).collect();
        assert_eq!(labels, ["/", "/boot", "/home", "/var/log me"]);
        let root = &output.data[0];
        assert_eq!((root.value, root.unit.as_str()), (Some(2643.0), "MB"));
        assert_eq!((root.warn, root.crit), (Some(range("5948")), Some(range("5958"))));
        assert_eq!((root.min, root.max), (Some(0.0), Some(5968.0)));
    }

    #[test]
    fn unusual_performance_data_is_parsed_as_far_as_possible() {
        let one = |text: &str| Datum::parse(text);
        assert_eq!(
            one("time=0.02s;;;0.0").map(|d| (d.value, d.min)),
            Some((Some(0.02), Some(0.0)))
        );
        assert_eq!(one("x=U").map(|d| d.value), Some(None));
        assert_eq!(one("x=1,5ms").map(|d| d.value), Some(Some(1.5)));
        assert_eq!(one("x=1e3B").map(|d| (d.value, d.unit)), Some((Some(1000.0), "B".to_owned())));
        assert_eq!(one("'it''s'=1").map(|d| d.label), Some("it's".to_owned()));
        assert_eq!(
            one("x=1;broken;~:5").map(|d| (d.warn, d.crit)),
            Some((None, Some(range("~:5"))))
        );
        for text in ["", "=1", "x", "x=", "'x=1", "x=a", "x=1$", "''=1", "x=inf"] {
            assert_eq!(one(text), None, "{text}");
        }
    }

    #[test]
    fn pipe_character_in_plain_text_is_kept() {
        let output = PluginOutput::parse("a | b is not data\nsecond | third\n");
        assert_eq!(output.summary, "a | b is not data");
        assert_eq!((output.long.as_str(), output.data.len()), ("second | third", 0));
        let output = PluginOutput::parse("\n\nOK |\n");
        assert_eq!((output.summary.as_str(), output.data.len()), ("OK", 0));
        assert_eq!(PluginOutput::parse("\n\n"), PluginOutput::default());
    }

    #[test]
    fn number_of_metrics_is_limited() {
        let many = "x=1 ".repeat(10_000);
        assert_eq!(PluginOutput::parse(&format!("OK | {many}")).data.len(), DATA_MAX);
    }

    proptest! {
        #[test]
        fn parser_does_not_panic_on_any_text(text in "[ -~äÄ\n'|;=:@~,]{0,80}") {
            let output = PluginOutput::parse(&text);
            prop_assert!(output.data.len() <= DATA_MAX);
        }
    }
}
