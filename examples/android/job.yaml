# Trains the app's recommender. See docs/reference/configuration.md for all keys.
name: recommend
schema: app/src/main/assets/schema.json
recommend: baskets
population: devices
every: 168h

# The coordinators see which products each installation has bought. The app's consent text says so.
privacy: {updates: plain}
