package model

import (
	"cmp"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/model/internal/catalogue"
	"choir.example/model/internal/families"
	"choir.example/model/internal/losses"
	"choir.example/model/internal/nn"
)

// Head configures a network's output layer, for label kinds that have several options. The zero
// value leaves the architecture unchanged.
type Head struct {
	// for a numeric label: lower and upper quantile of a prediction interval, such as [0.1, 0.9]
	Quantiles []float64 `json:"quantiles,omitempty" yaml:"quantiles"`
	// for a label of kind id: the type of recommender: "baskets" for the next basket; "events" for
	// a visitor's next view or purchase; "neural", "counts" or "both" for the next item of a
	// sequence; default events for an event log, baskets if the schema sets baskets, otherwise neural
	Recommend string `json:"recommend,omitempty" yaml:"recommend"`
	// for co-occurrence counts: the n-th newest item of a history has weight 1/n^recency; default
	// 1.5
	Recency float64 `json:"recency,omitempty" yaml:"recency" usual:"1.5"`
	// for a label of kind id: also recommend items that a customer has already bought, such as
	// milk, and include repeat purchases in the metrics; default true for baskets and events
	Repeats bool `json:"repeats,omitempty" yaml:"repeats"`
	// initialisation of the last layer: random or base-rate. With base-rate, the initial model
	// predicts the label's frequency or mean for every row, which helps with rare labels; default
	// random
	Init string `json:"init,omitempty" yaml:"init"`
}

// Values of Head.Init.
const (
	InitRandom   = "random"
	InitBaseRate = "base-rate"
)

// Values of Head.Recommend.
const (
	RecommendNeural  = "neural"
	RecommendCounts  = "counts"
	RecommendBoth    = "both"
	RecommendBaskets = "baskets"
	RecommendEvents  = "events"
)

// recommenders maps a value of Head.Recommend to the kind of final layer that it adds to the
// network. Values that add no layer are absent.
var recommenders = map[string]string{RecommendCounts: families.CountsKind,
	RecommendBoth: families.MixedKind, RecommendBaskets: families.BasketsKind,
	RecommendEvents: families.EventsKind}

// maxNeighbours is the maximum number of related items that a co-occurrence recommender keeps for
// each item.
const maxNeighbours = 64

// CheckLabel returns an error if a setting does not apply to the given kind of label.
func (h Head) CheckLabel(kind schemas.Kind) error {
	switch {
	case len(h.Quantiles) > 0 && kind != schemas.Numeric:
		return setting.Errorf("quantiles", " require a numeric label")
	case h.Recommend != "" && kind != schemas.ID:
		return setting.Errorf("recommend", " requires a label of kind id and a column with the history "+
			"of earlier items")
	case h.Repeats && kind != schemas.ID:
		return setting.Errorf("repeats", " requires a label of kind id and a column with the history "+
			"of earlier items")
	case h.Init == InitBaseRate && kind == "":
		return setting.Errorf("init", " is %s, which requires data with a schema; remove init", h.Init)
	}
	return nil
}

// Family returns the model family of an architecture with this head. It does not validate or
// compile the architecture.
func (h Head) Family(a Architecture) Family {
	named := []LayerSpec{a.familyLayer(), {Kind: recommenders[h.Recommend]}}
	return family.Wrap(families.Part(slices.Concat(named[:1], a.Layers, named[1:])), nil)
}

// Spec is like Architecture.Spec but also applies the output layer settings in h.
func (h Head) Spec(a Architecture, input []int, outputs int, ids ...int) (Spec, error) {
	if len(h.Quantiles) > 0 {
		if err := losses.CheckQuantiles(h.Quantiles); err != nil {
			return Spec{}, setting.Errorf("quantiles", " %w", err)
		}
		a.Loss = WindowLoss(h.Quantiles[0], h.Quantiles[1])
	}
	spec, err := a.Spec(input, outputs, ids...)
	switch {
	case err != nil:
		return spec, err
	case recommenders[h.Recommend] != "":
		spec, err = h.withCounts(spec, outputs)
	case h.Recommend != "" && h.Recommend != RecommendNeural:
		return spec, setting.Errorf("recommend", " is %.40q; expected baskets, events, neural, counts "+
			"or both", h.Recommend)
	case h.Recency != 0:
		return spec, setting.Errorf("recency", " requires recommend: counts or both")
	}
	if err == nil {
		err = h.checkInit(spec)
	}
	if err == nil && h.Repeats {
		spec.Layers = slices.Clone(spec.Layers)
		spec.Layers[len(spec.Layers)-1].Repeats = true
	}
	return spec, err
}

// checkInit returns an error if h.Init is invalid or the layers do not support it.
func (h Head) checkInit(spec Spec) error {
	switch h.Init {
	case "", InitRandom:
		return nil
	case InitBaseRate:
	default:
		return setting.Errorf("init", " is %.40q; expected %s or %s", h.Init, InitRandom, InitBaseRate)
	}
	c, err := families.Compile(nn.Spec(spec))
	switch {
	case err != nil:
		return err
	case c.Trained == nil || c.Trained.Net == nil:
		return setting.Errorf("init", " is %s, which applies only to neural networks; remove init",
			h.Init)
	}
	if err := c.Trained.Net.CheckBaseRate(); err != nil {
		return setting.Errorf("init", " is %s, which %w; add one, or remove init", h.Init, err)
	}
	return nil
}

// Initial returns the initial parameters of a network that was built with this head. The argument
// `t` holds the column statistics of the training rows. It is nil if there is no schema.
func (h Head) Initial(n *Network, t *schemas.Statistics, seed uint64) []float32 {
	params := n.Initial(seed)
	if net := n.compiled.Net; h.Init == InitBaseRate && t != nil && net != nil && net.CheckBaseRate() == nil {
		net.StartAtBaseRate(params, t)
	}
	return params
}

// withCounts adds a layer that recommends items by their co-occurrence counts. Depending on
// h.Recommend, this layer either follows the network's existing layers or replaces them.
func (h Head) withCounts(spec Spec, items int) (Spec, error) {
	if err := setting.CheckRange("recency", h.Recency, 0, nn.MaxRecency); err != nil {
		return spec, err
	}
	last := LayerSpec{Name: "counts", Kind: recommenders[h.Recommend], Units: items,
		Dim: min(maxNeighbours, items), Recency: cmp.Or(h.Recency, catalogue.DefaultRecency),
		Repeats: nn.Spec(spec).Repeats()}
	switch last.Kind {
	case families.BasketsKind:
		last.Dim, last.Recency = basket.Width(items), h.Recency
	case families.EventsKind:
		if h.Recency != 0 {
			return spec, setting.Errorf("recency", " requires recommend: counts or both")
		}
		last.Dim = basket.EventWidth(items)
	}
	var layers []LayerSpec
	if last.Kind == families.MixedKind {
		layers = slices.Clone(spec.Layers)
		scores := &layers[len(layers)-1]
		scores.Name, scores.Repeats = cmp.Or(scores.Name, "scores"), false
		last.From = []string{"input", scores.Name}
	}
	spec.Layers = append(layers, last)
	if _, err := families.Compile(nn.Spec(spec)); err != nil {
		return spec, setting.Errorf("recommend", " is %s: %v", h.Recommend, err)
	}
	return spec, nil
}
