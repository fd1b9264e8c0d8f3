//! The kinds of checks, one in each file.

pub mod aggregate;
pub mod alert;
pub mod command;
pub mod container;
pub mod cpu;
pub mod disk;
pub mod dns;
pub mod file;
pub mod guard;
pub mod http;
pub mod icmp;
pub mod job;
pub mod link;
pub mod listener;
pub mod load;
pub mod log;
pub mod memory;
pub mod mesh;
pub mod plugin;
pub mod process;
pub mod program;
pub mod site;
pub mod smart;
pub mod swap;
pub mod tcp;
pub mod unit;
pub mod work;

use crate::{
    parse::reader::Reader,
    schema::Key,
    spec::kind::{Kind, Secrets},
};

macro_rules! kinds {
    ($($variant:ident($key:ident::$spec:ident),)+) => {
        $(pub use $key::$spec;)+

        /// The keys that say what to check.
        pub(crate) const NAMES: &[&str] = &[$(stringify!($key)),+];
        pub(crate) const KEYS: &[&[Key]] = &[$($spec::KEYS.keys),+];

        /// What a check looks at.
        #[derive(Debug, Clone, PartialEq, Eq)]
        #[expect(clippy::large_enum_variant, reason = "each check stores only one")]
        pub enum Probe {
            $($variant($spec),)+
        }

        impl Probe {
            pub(crate) fn read(check: &mut Reader<'_, '_>) -> Option<Self> {
                $(if check.has(stringify!($key)) {
                    check.needs_format($spec::SINCE, stringify!($key));
                    return $spec::read(check).map(Self::$variant);
                })+
                None
            }

            /// The name of the kind, which is also its key.
            pub const fn kind(&self) -> &'static str {
                match self { $(Self::$variant(_) => stringify!($key),)+ }
            }

            pub const fn has_metrics(&self) -> bool {
                match self { $(Self::$variant(_) => $spec::HAS_METRICS,)+ }
            }

            pub const fn has_boot_delay(&self) -> bool {
                match self { $(Self::$variant(_) => $spec::HAS_BOOT_DELAY,)+ }
            }

            pub fn secrets(&self) -> Secrets<'_> {
                match self { $(Self::$variant(spec) => spec.secrets(),)+ }
            }

            pub(crate) fn threshold_count(&self) -> usize {
                match self { $(Self::$variant(spec) => spec.threshold_count(),)+ }
            }

            pub fn item(&self) -> Option<&str> {
                match self { $(Self::$variant(spec) => spec.item(),)+ }
            }

            pub(crate) fn set_item(&mut self, item: &str) {
                match self { $(Self::$variant(spec) => spec.set_item(item),)+ }
            }
        }
    };
}

kinds! {
    Command(command::CommandSpec),
    Http(http::HttpSpec),
    Tcp(tcp::TcpSpec),
    Dns(dns::DnsSpec),
    Icmp(icmp::IcmpSpec),
    Process(process::ProcessSpec),
    Unit(unit::UnitSpec),
    Container(container::ContainerSpec),
    Listener(listener::ListenerSpec),
    Site(site::SiteSpec),
    Disk(disk::DiskSpec),
    Smart(smart::SmartSpec),
    Memory(memory::MemorySpec),
    Swap(swap::SwapSpec),
    Load(load::LoadSpec),
    Cpu(cpu::CpuSpec),
    Link(link::LinkSpec),
    File(file::FileSpec),
    Log(log::LogSpec),
    Plugin(plugin::PluginSpec),
    Aggregate(aggregate::AggregateSpec),
    Mesh(mesh::MeshSpec),
    Alert(alert::AlertSpec),
    Job(job::JobSpec),
    Program(program::ProgramSpec),
    Work(work::WorkSpec),
    Guard(guard::GuardSpec),
}

impl Probe {
    pub const fn guard(&self) -> Option<guard::Guard> {
        if let Self::Guard(spec) = self { Some(spec.guard) } else { None }
    }

    /// Whether the host finds its items, and learns what is normal for each.
    pub const fn is_learned(&self) -> bool {
        matches!(self, Self::Listener(_) | Self::Site(_) | Self::Program(_) | Self::Work(_))
    }

    /// Whether a recipe runs it every few seconds, for many items.
    pub const fn is_frequent(&self) -> bool {
        matches!(self, Self::Site(_) | Self::Program(_) | Self::Work(_))
    }
}
