//! The pages, as text or JSON. Browsers are sent to the web interface.

mod browser;
mod cluster;
mod config;
mod home;
mod ring;
mod ring_table;
mod tenant;

pub use config::ConfigPages;
pub use home::home_page;
pub use ring::RingPages;
pub use tenant::tenant_page;
