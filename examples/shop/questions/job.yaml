# Questions of customers: what is each about?
#
#   choir job submit job.yaml ; choir job watch questions
#
# docs/reference/configuration.md explains all keys.
name: questions
schema: schema.yaml
minimum_cohort: 2     # the fewest updates that may make a model
rounds: 30            # the other settings follow from the schema: docs/reference/defaults.md
release: best
unsure: 0.3           # below this confidence the answer names no intent
prune: 50%            # share of the weights that the smallest variant lacks
