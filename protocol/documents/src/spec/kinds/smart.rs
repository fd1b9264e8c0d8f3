//! `smart`: the health that a drive reports about itself.

use crate::{
    Thresholds,
    parse::{
        forms::{PATH_OR_ALL, SHORT_TEXT},
        reader::Reader,
    },
    schema::{Table, Value, table},
    spec::{
        kind::{Kind, Secrets},
        thresholds::{PERCENT, POSITIVE, ordered},
    },
};

const CELSIUS: Value = Value::Number { min: 1, max: 150 };

table! {
    KEYS = "[[check]]";
    /// A drive that must be healthy. The host needs `smartctl` 7.0 or newer.
    smart: Value::Either(&PATH_OR_ALL, &Value::Table(&SMART)), example = "/dev/sda";
}

table! {
    /// The health of a drive. The check always fails if the drive predicts its own failure.
    SMART = "smart" => SmartSpec {
        device_type: String = |table| table.string("type"),
        defects: Thresholds = |table| Some(limits(table, "defects", Some(1))),
        wear_percent: Thresholds = |table| Some(limits(table, "wear", Some(90))),
        temperature_celsius: Thresholds = |table| Some(limits(table, "temperature", None)),
    };
    /// The drive.
    device -> String: PATH_OR_ALL, required = true, example = "/dev/sda";
    /// How to reach the drive, as in `smartctl --device`.
    type: SHORT_TEXT, default = "auto", example = "megaraid,0";
    /// The number of bad sectors or media errors that leads to a warning. Default: 1.
    defects_warn: POSITIVE, example = "1";
    /// The number of bad sectors or media errors that leads to a failure.
    defects_fail: POSITIVE, example = "100";
    /// The used endurance of an NVMe or SAS drive that leads to a warning, in percent. Default: 90.
    wear_warn: PERCENT, example = "90";
    /// The used endurance that leads to a failure.
    wear_fail: PERCENT, example = "100";
    /// The temperature that leads to a warning, in degrees Celsius.
    temperature_warn: CELSIUS, example = "55";
    /// The temperature that leads to a failure.
    temperature_fail: CELSIUS, example = "70";
}

impl Kind for SmartSpec {
    const KEYS: Table = KEYS;
    const SINCE: u32 = 4;
    const HAS_METRICS: bool = true;
    const HAS_BOOT_DELAY: bool = false;

    fn secrets(&self) -> Secrets<'_> {
        Secrets::QUOTED
    }

    fn set_item(&mut self, item: &str) {
        item.clone_into(&mut self.device);
    }
}

fn limits(table: &mut Reader<'_, '_>, of: &str, usual_warn: Option<u32>) -> Thresholds {
    let found = ordered(table, &format!("{of}_warn"), &format!("{of}_fail"), Reader::number);
    Thresholds { warn: found.warn.or(usual_warn), ..found }
}
