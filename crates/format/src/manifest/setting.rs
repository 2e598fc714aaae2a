//! Runtime settings: key-value pairs, each with the log position of its last change to support
//! compare-and-swap. Readers define the meaning of keys.

use serde::{Deserialize, Serialize};
use siltstone_core::CommitIndex;

/// Maximum length of a setting key in bytes.
pub const SETTING_KEY_LEN_MAX: usize = 256;
/// Maximum length of a setting value in bytes.
pub const SETTING_VALUE_LEN_MAX: usize = 16 << 10;
/// Maximum number of settings per group. At the maximum key and value lengths they would take a gigabyte, so
/// settings should be small.
pub const SETTINGS_MAX: usize = 65_536;

/// The operator marks each setting that it manages with another, whose key has this prefix.
pub const OPERATOR_MARKER_PREFIX: &str = "kubernetes/";

/// A setting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SettingRecord {
    /// Its key, 1 to [`SETTING_KEY_LEN_MAX`] bytes.
    pub key: String,
    /// Its value, up to [`SETTING_VALUE_LEN_MAX`] bytes.
    #[serde(with = "serde_bytes")]
    pub value: Vec<u8>,
    /// The log position at which this value was set.
    pub changed_at: CommitIndex,
}
