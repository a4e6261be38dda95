# Predicts which item a shop's customer buys next.
#
#   choir job submit job.yaml ; choir job watch recommend
#
# See docs/reference/configuration.md for all keys.
name: recommend
schema: schema.yaml
minimum_cohort: 2     # minimum number of updates that a round must aggregate
recommend: counts     # co-occurrence counts; "both" adds a neural model and needs about 12 rounds
rounds: 1
