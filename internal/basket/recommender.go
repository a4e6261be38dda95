package basket

import (
	"slices"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/schemas"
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

	catalogue *catalogue.Index // may be nil
	served    *shelves         // an evaluation has its own, without the catalogue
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
		signals: signals{items: l.Items, customerScale: inverse(m.allCustomers())},
		served:  &shelves{model: m, assortment: newAssortment(l.Items, nil), recent: &l.recent}}
	if l.events != nil {
		r.events = &eventSignals{signals: &r.signals, log: l.events}
		r.fitted = chooseForEvents(nil, -1, false, true)
	}
	return r
}

// SetCatalogue sets the node's catalogue, which may be nil. The recommender sees later changes to
// it, so one lock must guard both. Another catalogue makes the ids from Finder invalid.
func (r *Recommender) SetCatalogue(x *catalogue.Index) {
	if x != r.catalogue {
		r.catalogue = x
		r.served.assortment = newAssortment(r.Log.Items, x)
	}
}

// Catalogue returns the catalogue that was set last, or nil.
func (r *Recommender) Catalogue() *catalogue.Index { return r.catalogue }

// Settle does the work that changes to the log or the catalogue would leave to the next request.
func (r *Recommender) Settle() {
	r.Log.settle()
	r.signals.begin(r.served, nil) // this also frees the shelves of an evaluation
}

// Finder extends the index of the release's items by those of the catalogue, and by those of the
// log unless `sharedOnly` is true. The result sees later changes, and needs the same lock as r.
func (r *Recommender) Finder(released *schemas.Catalogue, sharedOnly bool) *schemas.Catalogue {
	a := r.served.assortment
	return schemas.ExtendCatalogue(released, max(a.items.names.Longest(), a.index.LongestID()),
		func(name string) int32 { return a.find(name, !sharedOnly) })
}

// Name returns the name of an item of the log or the catalogue, as it appears in data files.
func (r *Recommender) Name(item int32) string { return r.served.assortment.name(item) }

// replaying returns the shelves for an evaluation with the given popularity.
func (r *Recommender) replaying(recent *popularity) *shelves {
	return &shelves{model: r.served.model, assortment: newAssortment(r.Log.Items, nil),
		recent: recent}
}

// Weights returns the weights with which the next basket is predicted.
func (r *Recommender) Weights() Weights { return r.weights.allowing(r.Local) }

// allowing moves the weight of local popularity to the federated one, unless `local` is true.
func (w Weights) allowing(local bool) Weights {
	if !local {
		w.Local, w.Shared = 0, w.Shared+w.Local
	}
	return w
}

// Query is a request for recommendations.
// Items are ids of Log.Items or from Recommender.Finder.
type Query struct {
	Customer float64 // as stored in a row; NaN if there is none
	// With, if not empty, requests the items that go with these, instead of the next basket.
	With       []int32
	K          int     // number of items; at least 1
	OnlyNew    bool    // omit the items that the customer has bought
	SharedOnly bool    // predict as if Options.Local were false
	Exclude    []int32 // items to omit
	Candidates []int32 // if not nil, omit all other items
	// Filter, if not nil, omits the items that fail it. Unavailable items are always omitted.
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

// Recommend returns up to q.K items, best first, and their shares of the scores. The total covers
// all eligible items, even those that fail q.Filter. See Recommender.Name for the items' names.
func (r *Recommender) Recommend(q Query) (items []int32, shares []float64) {
	s := &r.signals
	r.score(&q)
	var total float64
	if q.Candidates != nil {
		items, total = s.topOf(q.K, q.Candidates)
		items = slices.Clone(items)
	} else {
		items = s.fill(slices.Clone(s.top(q.K)), q.K)
		total = s.total()
	}
	listed := 0.0
	shares = make([]float64, len(items))
	for i, score := range s.best.scores {
		shares[i] = float64(max(score, 0))
		listed += shares[i]
	}
	for i := range shares {
		shares[i] *= inverse(max(total, listed)) // rounding can make the total too small
	}
	return items, shares
}

// begin starts a request, and brings its ids up to date.
func (r *Recommender) begin(q *Query) (local bool) {
	r.Log.settle()
	r.signals.begin(r.served, q.Filter)
	a := r.served.assortment
	q.With = a.current(q.With)
	q.Exclude = a.current(q.Exclude)
	q.Candidates = a.current(q.Candidates)
	return r.Local && !q.SharedOnly
}

// score computes the scores of a request, with its exclusions.
func (r *Recommender) score(q *Query) {
	local := r.begin(q)
	if r.events != nil {
		r.scoreEvents(*q, local)
	} else {
		r.scoreBasket(*q, local)
	}
}

func (r *Recommender) scoreBasket(q Query, local bool) {
	s, w := &r.signals, r.weights
	s.personal = r.Log.isPersonal()
	s.setHistory(r.Log.history(q.Customer), &r.Log.calendar)
	switch {
	case q.Baseline:
		w = r.baseline(q)
	case len(q.With) > 0:
		w = itemWeights()
		s.forItems(q.With)
	default:
		s.forNextBasket(local)
	}
	s.mix(w.allowing(local), local)
	s.exclude(q.With...)
	r.applyExclusions(q)
	if !q.Baseline {
		s.scoreTitles(q.With, titleShare)
	}
}

func (r *Recommender) scoreEvents(q Query, local bool) {
	s := r.events
	w := r.prepareEvents(q, local)
	if q.Baseline {
		s.mix(r.baseline(q).allowing(local), local)
		s.exclude(s.hidden())
		r.applyExclusions(q)
		return
	}
	s.score(w, local)
	titles := titleShare * s.usualTotal(w)
	r.applyExclusions(q)
	if item := s.current(); item != 0 {
		s.scoreTitles([]int32{item}, titles)
	}
}

// prepareEvents sets the signals for a request to an event log, and returns their weights.
func (r *Recommender) prepareEvents(q Query, local bool) *eventWeights {
	r.events.set(r.Log.events.situationOf(q), local)
	return r.fitted.weights[[2]bool{q.Purchase, local}]
}

func (r *Recommender) applyExclusions(q Query) {
	if q.OnlyNew || !r.Repeats {
		r.signals.exclude(r.signals.owned...)
	}
	r.signals.exclude(q.Exclude...)
}
