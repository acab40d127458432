//! The options of the dataset.

use super::calendar::Month;

/// The options of `cortado gen coffee`. Their comments are its help.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct CoffeeOptions {
    /// Months of sales
    #[arg(long, value_name = "YYYYMM", value_delimiter = ',', default_value = "202401,202501")]
    pub(crate) months: Vec<Month>,
    /// Transactions in each month
    #[arg(long, value_name = "COUNT", default_value_t = 620_000)]
    pub(crate) transactions_per_month: u64,
    /// Registered customers
    #[arg(long, value_name = "COUNT", default_value_t = 1_000_000)]
    pub(crate) users: u64,
    /// Seed of the random numbers
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    pub(crate) seed: u64,
}
