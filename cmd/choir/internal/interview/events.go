package interview

import (
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/columntable"
)

// askEventRole is askRole for the roles that only an event log has.
func (v *interview) askEventRole(role columntable.Role, text string) ([]Flag, error) {
	if !v.current.Table.Events {
		return nil, nil
	}
	return v.askRole(role, string(role), question{text: text, words: none})
}

func (v *interview) askSession() ([]Flag, error) {
	return v.askEventRole(columntable.Session, "Which column identifies the session?")
}

func (v *interview) askSearch() ([]Flag, error) {
	return v.askEventRole(columntable.Search, "Which column holds the search terms?")
}

// askEvent asks for the event column, and for its values that mean a purchase.
func (v *interview) askEvent() ([]Flag, error) {
	flags, err := v.askEventRole(columntable.Event, "Which column says what the visitor did?")
	if err != nil || v.Given("event") {
		return nil, err
	}
	draft := v.current
	if flags != nil {
		draft, err = v.Draft(slices.Concat(v.flags, flags))
	}
	if err != nil {
		return flags, nil // settle explains the error
	}
	at := slices.IndexFunc(draft.Table.Columns,
		func(c columntable.Column) bool { return c.Has(columntable.Event) })
	if at < 0 {
		return flags, nil
	}
	column := draft.Table.Columns[at]
	own, _ := v.summary(column.Name)
	q := question{text: "Which values mean a purchase?", several: true, proposal: column.Purchases,
		options: columntable.ByFrequency(own.Counts)}
	if len(q.options) < 2 {
		return flags, nil
	}
	if err := v.listValues(q.options, own); err != nil {
		return nil, err
	}
	answer, err := v.ask(q)
	if err != nil || slices.Equal(answer, q.proposal) {
		return flags, err
	}
	return []Flag{{"event", column.Name + "=" + strings.Join(answer, ",")}}, nil
}
