//! Warns of configured claims that the provider does not send. People would otherwise log in and get nothing, without a reason.

use std::time::Duration;

use larch_telemetry::Throttle;
use larch_types::{Monotonic, quoted};
use tracing::warn;

use super::claims::{self, Claims};
use super::settings::OidcSettings;

/// An operator who tries a login after a change soon sees another warning.
const WARN_EVERY: Duration = Duration::from_mins(1);
/// The names of about thirty claims.
const MAX_NAMES_CHARS: usize = 400;

/// Logins and bearer tokens each have their own, so that a busy collector does not use up the warnings about people.
pub(super) struct AbsentClaims {
    /// `a login` or `a token`.
    credential: &'static str,
    throttle: Throttle,
}

impl AbsentClaims {
    pub(super) const fn new(credential: &'static str) -> Self {
        // One warning for each of the two settings.
        Self { credential, throttle: Throttle::new(2, WARN_EVERY) }
    }

    /// The claims must be verified, or strangers could write to the log.
    pub(super) fn report(&self, claims: &Claims, settings: &OidcSettings, now: Monotonic) {
        for (setting, path) in
            [("groups_claim", &settings.groups_claim), ("tenant_claim", &settings.tenant_claim)]
        {
            if !claims::lacks(claims, path) {
                continue;
            }
            let Some(suppressed) = self.throttle.admit(now) else { continue };
            let names = claims.keys().map(String::as_str).collect::<Vec<_>>().join(",");
            warn!(
                subject = claims::text(claims, "sub"),
                claims = names.chars().take(MAX_NAMES_CHARS).collect::<String>(),
                suppressed,
                "{} lacks the claim {}, so it gets no grants from it: assign a value to this subject, let the provider \
                 send the claim with a mapper or a scope, or change access.oidc.{setting}",
                self.credential,
                quoted(path),
            );
        }
    }
}
