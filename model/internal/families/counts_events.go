package families

import (
	"errors"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
)

// EventsKind is the layer kind of the counts model for event logs.
const EventsKind = "event-counts"

var eventsPart = capability.Part{Role: capability.Family, Key: "recommend",
	Name: "recommend: events", Offers: basketsPart.Offers,
	Rounds: basket.Rounds, Sparse: true, UsesLog: true,
	Instead: "draft a purchase log with --baskets --session none --event none --search none"}

// eventCounts is the counts model for event logs; see package basket. Its predictor reads only the
// table of the items that directly follow each other. The whole mixture needs a node's log.
type eventCounts struct{ table *counts }

func compileEvents(s nn.Spec) (*Compiled, error) {
	last := s.Layers[len(s.Layers)-1]
	c, err := compileWithCustomers(s, flat.Tensor{Name: "nearby", Shape: []int{last.Units, last.Dim}})
	if err == nil {
		c.Family = eventCounts{c.Family.(*counts)}
	}
	return c, err
}

func (e eventCounts) Init(params []float32, _ uint64)      { clear(params) }
func (e eventCounts) itemTable(params []float32) itemTable { return e.table.itemTable(params) }

func (e eventCounts) Predictor(params []float32) family.Predictor {
	return e.table.Predictor(params)
}

func (e eventCounts) onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value {
	return e.table.onnx(g, weights, input)
}

func (e eventCounts) checkTables(s *schemas.Schema) error {
	if s.Problem() != schemas.Events {
		return errors.New("recommend: events needs a schema with a session, event or search column")
	}
	return e.table.checkInputs(s)
}

func (e eventCounts) checkParams(params []float32) error {
	return checkNeighbours(basket.ViewEvents(params, e.table.items))
}

func (e eventCounts) Tally(_, _ uint64) family.Tally {
	return logTally{e.table.items, basket.EventCountsLen(e.table.items), basket.ViewEvents}
}
