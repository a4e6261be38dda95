package basket

import (
	"slices"

	"choir.example/internal/basket/catalogue"
)

// Options holds the settings of a Recommender that do not depend on data.
type Options struct {
	// Local allows the node's own popularity, and items that the model lacks. Both tell whoever may
	// request predictions about other customers' purchases.
	Local bool
	// Repeats allows items that the customer has bought before.
	Repeats bool
}

// Recommender combines a model with a node's log. It sees later changes to the log. It is not safe
// for concurrent use.
type Recommender struct {
	Options
	Log *Log
	// Pause, if not nil, is called before each basket that is evaluated.
	Pause func()

	catalogue *catalogue.Index
	choice
	signals signals
	// For an event log, `events` extends `signals`, and `fitted` replaces `choice`.
	events *eventSignals
	fitted eventChoice
}

// NewRecommender returns a Recommender with default weights. The model and the log must be for the
// same schema.
func NewRecommender(m Model, l *Log, o Options) *Recommender {
	weights := defaultWeights(true)
	if l.receipts { // the known items of a receipt are never the ones to predict
		weights, o.Repeats = itemWeights(), false
	}
	r := &Recommender{Options: o, Log: l, choice: choice{weights: weights},
		signals: signals{model: m, items: l.Items, customerScale: inverse(m.allCustomers())}}
	if l.events != nil {
		r.events = &eventSignals{signals: &r.signals, log: l.events}
		r.fitted = chooseForEvents(nil, -1, false, true)
	}
	return r
}

// SetCatalogue sets the node's catalogue, which may be nil. The recommender sees later changes to
// it, so one lock must guard both.
func (r *Recommender) SetCatalogue(x *catalogue.Index) { r.catalogue = x }

// Weights returns the weights with which the next basket is predicted.
func (r *Recommender) Weights() Weights { return r.weights.allowing(r.Local) }

// allowing moves the weight of local popularity to the federated one, unless `local` is true.
func (w Weights) allowing(local bool) Weights {
	if !local {
		w.Local, w.Shared = 0, w.Shared+w.Local
	}
	return w
}

// Query is a request for recommendations. Items are ids of Log.Items.
type Query struct {
	Customer float64 // as stored in a row; NaN if there is none
	// With, if not empty, requests the items that go with these, instead of the next basket.
	With       []int32
	K          int     // number of items; at least 1
	OnlyNew    bool    // omit the items that the customer has bought
	SharedOnly bool    // predict as if Options.Local were false
	Exclude    []int32 // items to omit
	Candidates []int32 // if not nil, omit all other items
	// Filter, if not nil, omits the items that fail it. It must be of the recommender's catalogue.
	Filter *catalogue.Filter
	// Baseline requests the list of the baseline that reports compare the recommender with.
	Baseline bool

	// The rest applies to event logs. There, With lists further views, oldest first.
	Session  float64   // the first value of the session's hash; NaN or 0 if there is none
	Words    []float64 // see schemas.EventLayout.Words
	Purchase bool      // predict the purchase instead of the next view
}

// Knows reports whether the log has a customer's history. Receipts need none.
func (l *Log) Knows(customer float64) bool { return l.receipts || len(l.history(customer)) > 0 }

// Recommend returns up to q.K items, best first, and their shares of the scores of all eligible
// items.
func (r *Recommender) Recommend(q Query) (items []int32, shares []float64) {
	s, local := &r.signals, r.Local && !q.SharedOnly
	if r.events != nil {
		r.events.score(r.prepareEvents(q, local), local)
	} else {
		r.scoreBasket(q, local)
	}
	r.applyExclusions(q)
	if q.Candidates != nil {
		s.keepOnly(q.Candidates)
	}
	items = slices.Clone(s.top(q.K))
	total := clampAndSum(s.scores)
	shares = make([]float64, len(items))
	for i, item := range items {
		shares[i] = float64(s.scores[item]) * inverse(total)
	}
	return items, shares
}

func (r *Recommender) scoreBasket(q Query, local bool) {
	r.Log.settle()
	s, w := &r.signals, r.weights
	s.recent, s.personal = &r.Log.recent, r.Log.isPersonal()
	s.setHistory(r.Log.history(q.Customer), &r.Log.calendar)
	if len(q.With) > 0 {
		w = itemWeights()
		s.forItems(q.With)
	} else {
		s.forNextBasket(local)
	}
	s.mix(w.allowing(local), local)
	s.exclude(q.With)
}

// prepareEvents sets the signals for a request to an event log, and returns their weights.
func (r *Recommender) prepareEvents(q Query, local bool) *eventWeights {
	r.Log.settle()
	r.signals.recent = &r.Log.recent
	r.events.set(r.Log.events.situationOf(q), local)
	return r.fitted.weights[[2]bool{q.Purchase, local}]
}

func (r *Recommender) applyExclusions(q Query) {
	if q.OnlyNew || !r.Repeats {
		r.signals.exclude(r.signals.owned)
	}
	r.signals.exclude(q.Exclude)
}

func (s *signals) keepOnly(items []int32) {
	kept := make([]float32, len(items))
	for i, item := range items {
		kept[i] = s.scores[item]
	}
	for item := range s.scores {
		s.scores[item] = excluded
	}
	for i, item := range items {
		s.scores[item] = kept[i]
	}
}
