# Predicts whether a card payment is charged back. See docs/reference/configuration.md for all keys.
name: chargeback
schema: schema.yaml
architecture: {name: trees}
alert: 0.3            # the checkout holds orders with at least this probability
personalise: false    # reasons explain the federated model, so that model also gives the score
every: 24h            # trains again with the new outcomes
privacy: {updates: plain} # secure aggregation needs a third shop
