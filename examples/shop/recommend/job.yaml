# Purchases in a shop: which item comes next?
#
#   choir job submit job.yaml ; choir job watch recommend
#
# docs/reference/configuration.md explains all keys.
name: recommend
schema: schema.yaml
minimum_cohort: 2     # the fewest updates that may make a model
recommend: counts     # co-occurrence counts; both adds a neural model, and needs about 12 rounds
rounds: 1
