package interview

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

const yes, no = "yes", "no"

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
// The proposal defaults to the draft's choice.
func (v *interview) askRole(role columntable.Role, flag string, q question) ([]Flag, error) {
	if v.Given(flag) {
		return nil, nil
	}
	drafted := v.current.Table.Named(role)
	if drafted == nil {
		drafted = none
	}
	if q.proposal == nil {
		q.proposal = drafted
	}
	q.options = v.columns(nil)
	answer, err := v.ask(q)
	if slices.Equal(answer, drafted) {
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
	q := question{text: "Which columns identify a row, also in later exports?", words: none,
		several: true}
	isUnique := func(c infer.Summary) bool { return c.Unique && c.Empty == 0 }
	unique := v.columns(isUnique)
	if unique != nil && v.current.Table.Named(columntable.Key) == nil && !v.Given("key") {
		fmt.Fprintf(v.Out, "These columns never repeat a value: %.200s. A number that restarts in each "+
			"export is no key.\n", format.OneLine(strings.Join(unique, ", ")))
		ids := v.columns(func(c infer.Summary) bool { return isUnique(c) && c.NamedAsKey && !c.Personal })
		q.proposal = append(ids, infer.None)[:1]
	}
	return v.askRole(columntable.Key, "key", q)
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

// askPersonal offers the columns that help, but are left out because they look personal.
func (v *interview) askPersonal() (flags []Flag, err error) {
	q := question{text: "Which of them are not personal, and are known before the prediction?",
		words: none, several: true, proposal: none}
	list := cli.NewDataTable("#", "COLUMN", "SCORE", "EXAMPLES")
	for _, c := range v.current.Table.Columns {
		own, _ := v.summary(c.Name)
		settled := question{options: v.Confirmed}.find(c.Name) != "" ||
			slices.Contains(v.flags, Flag{"ignore", c.Name})
		if own.Personal && !own.Dates && c.Has(columntable.LeftOut) && c.Strength() >= strongScore &&
			c.Suspect == "" && !settled {
			q.options = append(q.options, c.Name)
			list.Add(len(q.options), format.OneLine(c.Name), c.ScoreText(), v.examples(c.Examples))
		}
	}
	if q.options == nil {
		return nil, nil
	}
	fmt.Fprintln(v.Out, "\nThese columns are left out because they look personal:")
	if err := list.Print(v.Out, ""); err != nil {
		return nil, err
	}
	names, err := v.ask(q)
	if err != nil || slices.Equal(names, none) {
		return nil, err
	}
	public, err := v.ask(question{words: []string{yes, no}, proposal: []string{no},
		text: "May other parties see all of their values? Trees need that for rare ones and for names."})
	if slices.Contains(public, yes) {
		flags = flagsFor("public-values", names)
	}
	return append(flagsFor("keep", names), flags...), err
}

// askInputs asks about the strongest inputs, the findings of the leakage check and the later dates.
// It also asks about texts, which have no score.
func (v *interview) askInputs() (flags []Flag, err error) {
	columns := v.current.Table.Unconfirmed(v.Confirmed)
	for _, c := range v.current.Table.Columns {
		if c.LaterDate || c.Suspect != "" && c.Has(columntable.LeftOut) {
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
		case !c.Has(columntable.LeftOut):
			flags = append(flags, Flag{"ignore", c.Name})
		}
	}
	return flags, nil
}

func (v *interview) askChanges(c columntable.Column) (bool, error) {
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
