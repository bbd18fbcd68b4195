//! The pages, as HTML for browsers and as text or JSON for programs.

mod config;
mod home;
mod html;
mod ring;
mod ring_table;

pub use config::ConfigPages;
pub use home::home_page;
pub use ring::RingPages;
