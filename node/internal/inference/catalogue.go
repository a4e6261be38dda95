package inference

import (
	"errors"
	"slices"
	"strconv"
	"sync"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/model/task"
	"choir.example/node/store"
)

// servedCatalogue gives a release's requests access to the catalogue of its table.
type servedCatalogue struct {
	deps   *Deps
	schema *schemas.Schema // the release's

	mu sync.Mutex // guards the fields below, which cache unavailableIDs
	// `ids` belongs to this version of this catalogue.
	of      *store.Catalogue
	version uint64
	ids     []int32
}

// newServedCatalogue returns nil unless the release recommends items. It loads the catalogue
// immediately, so that no request has to wait.
func (s *Server) newServedCatalogue(r *release) *servedCatalogue {
	if r.predictor.Catalogue() == nil {
		return nil
	}
	c := &servedCatalogue{deps: &s.deps, schema: r.model.Schema}
	_ = c.load() // the next request reports any error
	return c
}

func (c *servedCatalogue) load() error {
	return c.use(func(*catalogue.Index) error { return nil })
}

// current returns the table's catalogue, or nil if there is no table. A model that needs no
// histories must not fail because its table cannot be opened.
func (c *servedCatalogue) current() *store.Catalogue {
	if table, _ := c.deps.table(c.schema); table != nil {
		return table.Catalogue()
	}
	return nil
}

// use calls f with the catalogue's index, which may be nil, and is valid only during the call.
func (c *servedCatalogue) use(f func(*catalogue.Index) error) error {
	stored := c.current()
	if stored == nil {
		return f(nil)
	}
	return stored.Use(func(index *catalogue.Index, _ uint64) error { return f(index) })
}

// unavailableIDs returns the release's ids of the unavailable items, for a model that scores all of
// its items. Callers must not modify the result.
func (c *servedCatalogue) unavailableIDs() (ids []int32, err error) {
	if c == nil {
		return nil, nil
	}
	stored := c.current()
	if stored == nil {
		return nil, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	err = stored.Use(func(index *catalogue.Index, version uint64) error {
		if c.of != stored || c.version != version {
			c.of = stored
			c.version = version
			c.ids = unavailableIn(c.schema.LabelColumn(), index)
		}
		return nil
	})
	return c.ids, err
}

func unavailableIn(label *schemas.Column, index *catalogue.Index) (ids []int32) {
	for id := int(label.Min); index != nil && id <= int(label.Max); id++ {
		name := strconv.Itoa(id)
		if len(label.Categories) > 0 {
			name = schemas.ItemName(label.Categories[id-1])
		}
		if index.Unavailable(name) {
			ids = append(ids, int32(id))
		}
	}
	return ids
}

// SettleCatalogue prepares the recommenders of a table after its catalogue has changed, so that no
// request has to. The server may be nil.
func (s *Server) SettleCatalogue(table *store.Store) {
	if s == nil {
		return
	}
	for _, m := range s.models() {
		if h := m.histories; h.ranks() {
			h.mu.Lock()
			if p := h.purchases; p != nil && p.table == table {
				p.settle()
			}
			h.mu.Unlock()
		}
	}
	if !s.readHistoryRows() {
		return
	}
	for _, m := range s.models() {
		if m.histories != nil {
			_ = m.histories.refresh() // the next request reports any error
		}
	}
}

// titlesOutput is the name of the output, and of the parameter that requests it.
const titlesOutput = "titles"

const noCatalogue = "the node has no catalogue for this model; import one with choir data catalogue"

// addTitles appends the titles of the recommended items to a prediction. An item that the catalogue
// lacks has an empty title.
func (c *servedCatalogue) addTitles(
	answer []task.Tensor, w *predictor.Warnings,
) ([]task.Tensor, error) {
	items := answer[slices.IndexFunc(answer, func(t task.Tensor) bool { return t.Name == "items" })]
	titles := task.Tensor{Name: titlesOutput, Width: items.Width,
		Texts: make([]string, items.Len())}
	err := c.use(func(index *catalogue.Index) error {
		if index == nil {
			w.AddNote("the titles are empty, because " + noCatalogue)
			return nil
		}
		for i, name := range items.Texts {
			name = schemas.ItemName(name) // re-ranked items are spelled as in the request
			title, known := index.Title(name)
			if !known {
				title, _ = index.Title(schemas.FoldedID(name))
			}
			titles.Texts[i] = title
		}
		return nil
	})
	return append(answer, titles), err
}

// catalogueOptions holds the parameters that need a node's catalogue or its recommender of a log.
type catalogueOptions struct {
	conditions       []catalogue.Condition
	titles, baseline bool
}

// check returns an error if a release cannot honour the options. `ranks` is true if the request has
// a predictor.Ranker.
func (o catalogueOptions) check(m *release, ranks bool) error {
	const subject = "the parameters only, not and baseline "
	needsRanker := o.conditions != nil || o.baseline
	switch {
	case !needsRanker && !o.titles:
		return nil
	case m.catalogue == nil:
		return errors.New("the model recommends no items; omit the parameters only, not, titles " +
			"and baseline")
	case needsRanker && !m.model.Problem().UsesLog():
		return errors.New(subject + "need a recommender of baskets or events, but this is a " +
			"sequence model; restrict its items with candidates or exclude")
	case needsRanker && !ranks:
		return errors.New(subject + "need one input per column, instead of the tensor \"features\"")
	}
	return nil
}

// filter returns the filter for the conditions, or nil if there are none.
func (o catalogueOptions) filter(index *catalogue.Index) (*catalogue.Filter, error) {
	switch {
	case o.conditions == nil:
		return nil, nil
	case index == nil:
		return nil, errors.New("parameters only and not: " + noCatalogue)
	}
	return index.Filter(o.conditions)
}

// prepare checks the options, and returns predictor.Request.Unavailable.
func (o catalogueOptions) prepare(m *release, ranks bool) (unavailable []int32, _ error) {
	if err := o.check(m, ranks); err != nil {
		return nil, newRequestError(failedOutputs, err)
	}
	if ranks { // a damaged catalogue must not be reported as the request's fault
		return nil, m.catalogue.load()
	}
	return m.catalogue.unavailableIDs()
}
