package basket

// The weights of the customer's own items in the baselines "buy-again" and "recently viewed". They
// are so large that popularity only fills a short list.
const buyAgainWeight, recentlyViewedWeight = 1e4, 1e7

// popularBaseline returns the weights of the baseline "popularity", with the federated one if
// `shared` is true, and otherwise with the node's.
func popularBaseline(shared bool) Weights {
	if shared {
		return Weights{Local: 1e-6, Shared: 1}
	}
	return Weights{Local: 1, Shared: 1e-6}
}

// ownBaseline returns the weights of the baseline that lists the customer's own items first.
func (r *Recommender) ownBaseline(shared bool) Weights {
	w := popularBaseline(shared)
	w.BuyAgain = buyAgainWeight
	if r.events != nil {
		w.BuyAgain = recentlyViewedWeight
	}
	return w
}

// baseline returns the weights of the baseline that was stronger on the held-out rows. Like a
// report, it uses popularity for the items that go with given ones.
func (r *Recommender) baseline(q Query) Weights {
	shared := r.sharedBaseline
	popular := r.popularWins || len(q.With) > 0
	if r.events != nil {
		shared = r.fitted.sharedBaseline
		popular = r.fitted.popularWins[q.Purchase]
	}
	if popular {
		return popularBaseline(shared)
	}
	return r.ownBaseline(shared)
}

// ownLead returns the gain in NDCG of the recently viewed items over popularity, for a visitor's
// choice and the signals that are set.
func (r *Recommender) ownLead(item int32) float64 {
	s := r.events
	gain := func(w Weights) float64 {
		s.mix(w, true)
		s.exclude(s.hidden())
		return gainOf(s.top(TopK), item)
	}
	return gain(r.ownBaseline(false)) - gain(popularBaseline(false))
}
