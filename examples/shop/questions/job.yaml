# Classifies customer questions by intent.
#
#   choir job submit job.yaml ; choir job watch questions
#
# See docs/reference/configuration.md for all keys.
name: questions
schema: schema.yaml
rounds: 30            # other settings are derived from the schema; see docs/reference/defaults.md
release: best
unsure: 0.3           # below this confidence the model abstains
prune: 50%            # percentage of weights to prune from the smallest variant
