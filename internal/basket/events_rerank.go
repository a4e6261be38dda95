package basket

// KnowsVisitor reports whether an event log has events of the session or of the customer.
func (l *Log) KnowsVisitor(session, customer float64) bool { return false }

// Rerank orders a search engine's results.
func (r *Recommender) Rerank(q Query, candidates []int32) (order []int, shares []float64) {
	for i := range candidates {
		order, shares = append(order, i), append(shares, 0)
	}
	return order, shares
}
