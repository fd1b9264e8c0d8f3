//! `service_hours` in a check.

use super::{forms::no_reason, reader::Reader};
use crate::{
    ServiceHours,
    schema::{Form, Value, table},
    service_hours::{Period, days},
};
use protocol_types::schedule::recurring::read_zone;

const PERIOD: Value =
    Value::Text(&Form::new("a range of times", |text| Period::parse(text).map(drop)));

const DAYS: Value = Value::Text(&Form::new("a date or weekday", |text| days(text).map(drop)));

const TIME_ZONE: Value =
    Value::Text(&Form::new("a time zone", |text| no_reason(read_zone(text).is_ok())));

table! {
    /// The times at which a service or a job is expected to work.
    SERVICE_HOURS = "service_hours";
    /// Days as in a systemd timer, and a range of times. A range can last past midnight.
    times: Value::List(&PERIOD, 16), required = true, example = "[\"Mon..Fri 08:00-18:00\"]";
    /// Days on which no range begins, such as holidays.
    except: Value::List(&DAYS, 64), example = "[\"*-12-24..26\", \"2027-03-29\"]";
    /// The time zone. Default: the `time_zone` of the job, or else UTC.
    time_zone: TIME_ZONE, example = "Europe/Paris";
}

pub(crate) fn service_hours(reader: &mut Reader<'_, '_>) -> Option<Box<ServiceHours>> {
    let default_zone = reader.string("time_zone");
    let table = reader.table("service_hours")?;
    let list = |key| table.texts(key).into_iter().map(str::to_owned).collect();
    let time_zone = table.string("time_zone").or(default_zone)?;
    let hours = ServiceHours { times: list("times"), except: list("except"), time_zone };
    if !hours.has_plain_days() {
        reader.needs_format(6, "service_hours");
    }
    Some(Box::new(hours))
}
