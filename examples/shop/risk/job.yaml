# Predicts whether a loan to a small business is charged off (not repaid).
#
#   choir job submit job.yaml ; choir job watch risk
#
# See docs/reference/configuration.md for all keys.
name: risk
schema: schema.yaml
architecture: {name: mlp, hidden: [32]}
local: {epochs: 1, batch: 16}
rounds: 30
alert: 0.3            # predictions with at least this probability are flagged as alerts
gate_student: 0.05    # students learn from synthetic rows, which lack the correlations between columns
