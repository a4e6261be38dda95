package tryout

import (
	"math"
	"slices"

	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
)

// eventLog holds the files of an event log. It has one record per event, in the order that
// decides between equal times. A record's `row` holds the values at the offsets below.
type eventLog struct {
	schema *schemas.Schema
	places schemas.EventLayout
	events []*record
}

const (
	eventSession = iota
	eventCustomer
	eventKind
	eventItem
	eventWords // the hashed words of the search term, if there is one
)

// readEvents streams the files. It keeps only the values that a basket.Log reads.
func (c Config) readEvents() (*eventLog, error) {
	e := &eventLog{schema: c.Schema, places: schemas.EventPlaces(c.Schema)}
	for _, file := range c.Files {
		nodeOf, err := c.nodesOf(file)
		if err != nil {
			return nil, err
		}
		first := len(e.events)
		direction := schemas.NewRowDirection(c.Schema)
		err = c.readRows(file, func(line int, row schemas.Row) error {
			direction.AddRow(row)
			p := e.places
			if math.IsNaN(row[p.Time]) || !p.HasVisitor(row) || !p.HasAction(row) {
				return nil
			}
			values := []float64{eventKind: math.NaN(), eventItem: row[p.Item]}
			values[eventSession], values[eventCustomer] = p.Visitor(row)
			if p.Kind >= 0 {
				values[eventKind] = row[p.Kind]
			}
			node, err := nodeOf(line)
			e.events = append(e.events,
				&record{row: slices.Concat(values, p.Words(row)), nodeKey: node, start: row[p.Time]})
			return err
		})
		if err != nil {
			return nil, err
		}
		if direction.Backwards() {
			slices.Reverse(e.events[first:])
		}
	}
	return e, nil
}

func (e *eventLog) cases() []*record               { return e.events }
func (e *eventLog) countRows(events []*record) int { return len(events) }

// people keeps a session together, and a customer's sessions too.
func (e *eventLog) people() [][]*record {
	key := func(x float64) uint64 {
		if math.IsNaN(x) {
			return 0
		}
		return ^math.Float64bits(x)
	}
	numbers := basket.LinkVisitors(len(e.events), func(i int) (session, customer uint64) {
		return key(e.events[i].row[eventSession]), key(e.events[i].row[eventCustomer])
	})
	for i, r := range e.events {
		r.group = numbers[i]
	}
	return groupsIn(e.events)
}

func (e *eventLog) adder(l *basket.Log, rename renaming) func(*record, basket.Use) {
	row := make(schemas.Row, e.schema.Values())
	p := e.places
	return func(r *record, use basket.Use) {
		clear(row)
		row[p.Time] = r.start
		row[p.Item] = r.row[eventItem]
		if p.Session >= 0 {
			row[p.Session] = rename(r.row[eventSession])
		}
		if p.Customer >= 0 {
			row[p.Customer] = rename(r.row[eventCustomer])
		}
		if p.Kind >= 0 {
			row[p.Kind] = r.row[eventKind]
		}
		if p.Search >= 0 {
			copy(row[p.Search:], r.row[eventWords:])
		}
		l.Add(e.schema, row, use)
	}
}
