//! Explains the keys to users: on the manual's page, and in a JSON schema for their editors.

#[cfg(test)]
mod page;
mod schema;
#[cfg(test)]
mod tests;

pub use schema::scenario_schema;
