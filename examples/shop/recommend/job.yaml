# Predicts a customer's next basket. The schema's "baskets: true" selects the model.
#
#   choir job submit job.yaml ; choir job watch recommend
#
# See docs/reference/configuration.md for all keys.
name: recommend
schema: schema.yaml
privacy: {updates: masked} # a node trains only while its whole set of three to five is online
