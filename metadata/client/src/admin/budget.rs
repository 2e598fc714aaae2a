//! The GPU pool's budget, read and changed by compare-and-swap (BG-1).

use crate::admin::error::AdminError;
use crate::admin::group::Group;
use siltstone_core::CommitIndex;
use siltstone_cost::budget::{BUDGET_KEY, Budget};
use siltstone_format::command::{CommandBody, Rejection, Reply};
use siltstone_proto::metadata::v1 as pb;
use tonic::Status;

/// Each lost attempt is another's success, and others write seldom.
const ATTEMPTS: usize = 20;

impl Group {
    /// Applies a function to the budget and writes the outcome, if it is another. Where somebody else has written meanwhile, it is applied anew.
    ///
    /// # Errors
    /// [`AdminError`]. The change may have been made all the same, or twice: blocks that nobody knows of are lost, which never passes a cap.
    pub async fn update_budget<T>(&self, change: impl Fn(&mut Budget) -> T) -> Result<(Budget, T), AdminError> {
        for _ in 0..ATTEMPTS {
            let (known, changed_at) = self.budget().await?;
            let mut budget = known.clone();
            let outcome = change(&mut budget);
            if budget == known {
                return Ok((budget, outcome));
            }
            let body = CommandBody::PutSetting { key: BUDGET_KEY.to_owned(), value: Some(budget.encode()), expected: Some(changed_at) };
            match self.propose("change the GPU budget", &body).await? {
                Reply::Rejected(Rejection::SettingConflict { .. }) => {}
                Reply::Rejected(rejection) => return Err(AdminError::Form { call: "change the GPU budget", reason: rejection.to_string() }),
                _ => return Ok((budget, outcome)),
            }
        }
        Err(Status::aborted("change the GPU budget: others keep changing it, or the leader is of an older version; try again").into())
    }

    async fn budget(&self) -> Result<(Budget, CommitIndex), AdminError> {
        let request = || pb::ListSettingsRequest { prefix: BUDGET_KEY.to_owned() };
        let answer = self.leader(|mut client| async move { client.list_settings(request()).await }).await?;
        let Some(setting) = answer.settings.iter().find(|setting| setting.key == BUDGET_KEY) else { return Ok(Default::default()) };
        let budget =
            Budget::decode(&setting.value).map_err(|error| AdminError::Form { call: "ask the metadata group", reason: error.to_string() })?;
        Ok((budget, CommitIndex(setting.changed_at)))
    }
}
