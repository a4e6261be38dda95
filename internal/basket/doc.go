// Package basket recommends a customer's next basket, and items that go with given items. A basket
// is a set: the order of its rows affects nothing.
//
// A recommendation mixes the customer's own purchases, recent popularity and an item-to-item model.
// Only the [Model] is federated. It takes two rounds, whose vectors add up exactly:
//
//	m.Advance(sum of each node's log.Count(m))
//
// The [Log] of purchases and the weights of the mixture stay on their node:
//
//	r := basket.NewRecommender(m, log, options)
//	r.Tune()
//	items, scores := r.Recommend(basket.Query{Customer: id, K: 10})
//
// An event log (see schemas.Events) uses the same types. Its order matters: the model counts
// which items follow each other, and a recommendation predicts a visitor's next view or purchase.
// The files events*.go hold what differs.
//
// A request scores only its candidates: the items that a signal other than popularity has. Shelves
// find the most popular of all others, so the list equals that of scoring every item. A node's
// catalogue (see package catalogue) adds filters, availability and items without events.
//
// Each log holds out its newest baskets from the counts. They choose the weights, and evaluate the
// model on purchases that are later than all that the node trained on.
package basket
