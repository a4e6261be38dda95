# Purchases in a shop: which item comes next?
#
#   choir job submit job.yaml ; choir job watch recommend
#
# deploy/local/job.yaml explains all keys.
name: recommend
schema: schema.yaml
minimum_cohort: 2     # the fewest updates that may make a model
recommend: counts     # how often items follow each other; both adds a network, and needs about 12 rounds
rounds: 1
