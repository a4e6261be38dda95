# Predicts whether a visit to a web shop ends in a purchase.
#
#   choir job submit job.yaml ; choir job watch purchase
#
# See docs/reference/configuration.md for all keys.
name: purchase
schema: schema.yaml
architecture: {name: mlp, hidden: [32]}
local: {epochs: 2}
rounds: 20
alert: 0.5            # predictions with at least this probability are flagged as alerts
