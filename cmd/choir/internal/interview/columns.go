package interview

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/columntable"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

var none = []string{infer.None}

// columns returns the names of the files' columns that pass the test, which may be nil.
func (v *interview) columns(test func(infer.Summary) bool) (names []string) {
	for _, c := range v.current.Files {
		if test == nil || test(c) {
			names = append(names, c.Name)
		}
	}
	return names
}

func (v *interview) summary(name string) (infer.Summary, bool) {
	all := v.columns(nil)
	at := slices.Index(all, question{options: all}.find(name))
	if at < 0 {
		return infer.Summary{}, false
	}
	return v.current.Files[at], true
}

// askRole asks which columns have a role. It returns no flag if the user agrees with the draft.
func (v *interview) askRole(role columntable.Role, flag string, q question) ([]Flag, error) {
	if v.Given(flag) {
		return nil, nil
	}
	q.options, q.proposal = v.columns(nil), v.current.Table.Named(role)
	if q.proposal == nil {
		q.proposal = none
	}
	answer, err := v.ask(q)
	if slices.Equal(answer, q.proposal) {
		return nil, nil
	}
	return flagsFor(flag, answer), err
}

func (v *interview) askTime() ([]Flag, error) {
	dates := v.columns(func(c infer.Summary) bool { return c.Dates && c.Name != v.current.Table.Label })
	isSince := func(f Flag) bool { return f.Name == "since" }
	if len(dates) < 2 || v.Given("since") || slices.ContainsFunc(v.flags, isSince) {
		return nil, nil
	}
	return v.askRole(columntable.Time, "time",
		question{text: "Which date says when the prediction is made?"})
}

func (v *interview) askKey() ([]Flag, error) {
	unique := v.columns(func(c infer.Summary) bool { return c.Unique && c.Empty == 0 })
	if unique != nil && v.current.Table.Named(columntable.Key) == nil && !v.Given("key") {
		fmt.Fprintf(v.Out, "These columns never repeat a value: %.200s.\n",
			format.OneLine(strings.Join(unique, ", ")))
	}
	return v.askRole(columntable.Key, "key", question{words: none, several: true,
		text: "Which columns identify a row, also in later exports?"})
}

// askGroup asks only if there is no key, because the group then lets exports overlap.
func (v *interview) askGroup() ([]Flag, error) {
	if v.current.Table.Named(columntable.Key) != nil {
		return nil, nil
	}
	return v.askRole(columntable.Group, "group", question{words: none,
		text: "Which column identifies the order that a row belongs to?"})
}

func (v *interview) askCustomer() ([]Flag, error) {
	return v.askRole(columntable.Customer, "owner", question{words: none,
		text: "Which column identifies the customer?"})
}

const (
	// The questions about inputs go on until the user has confirmed minConfirmed of them, and until
	// maxConfirmed while the inputs score at least strongScore.
	minConfirmed, maxConfirmed = 5, 12
	strongScore                = .01
)

// askInputs asks about the strongest inputs, the suspects of the leakage check and the later dates.
// It also asks about texts, which have no score.
func (v *interview) askInputs() (flags []Flag, err error) {
	columns := v.current.Table.Unconfirmed(v.Confirmed)
	for _, c := range v.current.Table.Columns {
		if c.LaterDate {
			columns = append(columns, c)
		}
	}
	if columns != nil {
		fmt.Fprintln(v.Out, "\nA column that is filled in or changed after the prediction makes a model "+
			"look better than it is.")
	}
	confirmed := 0
	for _, c := range columns {
		strong := confirmed < minConfirmed || confirmed < maxConfirmed && c.Strength() >= strongScore
		if !strong && !c.LaterDate && c.Suspect == "" && c.Kind != schemas.Text {
			continue
		}
		switch changes, err := v.askChanges(c); {
		case err != nil:
			return nil, err
		case !changes:
			flags, confirmed = append(flags, v.confirm(c)...), confirmed+1
		case !c.LaterDate:
			flags = append(flags, Flag{"ignore", c.Name})
		}
	}
	return flags, nil
}

func (v *interview) askChanges(c columntable.Column) (bool, error) {
	const yes, no = "yes", "no"
	q := question{text: "Can " + c.Name, words: []string{yes, no}, proposal: []string{no}}
	if c.Score != nil {
		q.text += " (score " + c.ScoreText() + ")"
	}
	q.text += " change after the prediction?"
	if c.Suspect != "" {
		fmt.Fprintln(v.Out, format.OneLine(c.Name+": "+c.Suspect+"."))
	}
	if c.LaterDate || c.Revealing || c.Suspect != "" && c.Strength() >= strongScore {
		q.proposal = []string{yes}
	}
	answer, err := v.ask(q)
	return slices.Contains(answer, yes), err
}

// confirm returns the flags that keep an input as it is. --keep alone may list the values of a
// column that looks personal, which the user has not agreed to.
func (v *interview) confirm(c columntable.Column) []Flag {
	flags := []Flag{{"keep", c.Name}}
	if own, _ := v.summary(c.Name); own.Personal && c.Kind == schemas.ID {
		flags = append(flags, Flag{"kind", c.Name + "=id"})
	}
	return flags
}
