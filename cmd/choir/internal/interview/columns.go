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
	if v.current.Table.Events { // events are recognised without a key
		return nil, nil
	}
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

// askGroup asks only if there is no key, because the group then identifies a record.
func (v *interview) askGroup() ([]Flag, error) {
	if v.current.Table.Named(columntable.Key) != nil || v.current.Table.Events {
		return nil, nil
	}
	return v.askRole(columntable.Group, "group", question{words: none,
		text: "Which column identifies the order that a row belongs to?"})
}

func (v *interview) askCustomer() ([]Flag, error) {
	q := question{words: none, text: "Which column identifies the customer?"}
	f := v.finding("owner")
	if f == nil {
		return v.askRole(columntable.Customer, "owner", q)
	}
	q.options = v.columns(nil)
	q.proposal = f.Proposal
	answer, err := v.askAbout(f, q)
	return flagsFor(f.Flag, answer), err
}

const (
	// Inputs get a question each until the user has confirmed this many. The others share one.
	maxConfirmed = 5
	strongScore  = .01
)

// askPersonal offers the columns that help, but are left out because they look personal.
func (v *interview) askPersonal() (flags []Flag, err error) {
	var columns []columntable.Column
	for _, c := range v.current.Table.Columns {
		own, _ := v.summary(c.Name)
		settled := question{options: v.Confirmed}.find(c.Name) != "" ||
			slices.Contains(v.flags, Flag{"ignore", c.Name})
		if own.Personal && !own.Dates && c.Has(columntable.LeftOut) && c.Strength() >= strongScore &&
			c.Suspect == "" && !settled {
			columns = append(columns, c)
		}
	}
	names, err := v.askAmong(columns, "These columns are left out because they look personal:",
		"Which of them are not personal, and are known before the prediction?")
	if names == nil {
		return nil, err
	}
	public, err := v.ask(question{words: []string{yes, no}, proposal: []string{no},
		text: "May other parties see all of their values? Trees need that for rare ones and for names."})
	if slices.Contains(public, yes) {
		flags = flagsFor("public-values", names)
	}
	return append(flagsFor("keep", names), flags...), err
}

// askAmong lists some columns, and returns the names of those that the user picks.
func (v *interview) askAmong(columns []columntable.Column, title, text string) ([]string, error) {
	if columns == nil {
		return nil, nil
	}
	q := question{text: text, words: none, several: true, proposal: none}
	for _, c := range columns {
		q.options = append(q.options, c.Name)
	}
	list := cli.NewDataTable("#", "COLUMN", "SCORE", "EXAMPLES")
	for i, c := range columns {
		list.Add(position(q.options, i), c.Name, c.ScoreText(), v.examples(c.Examples))
	}
	fmt.Fprintln(v.Out, "\n"+title)
	if err := list.Print(v.Out, ""); err != nil {
		return nil, err
	}
	names, err := v.ask(q)
	if slices.Equal(names, none) {
		return nil, nil
	}
	return names, err
}

// askInputs asks about the strongest inputs, the findings of the leakage check and the later dates
// one by one, and then about all other inputs.
func (v *interview) askInputs() (flags []Flag, err error) {
	columns := v.current.Table.Unconfirmed(v.Confirmed)
	for _, c := range v.current.Table.Columns {
		if c.Has(columntable.LeftOut) && (c.LaterDate || c.Suspect != "") {
			columns = append(columns, c)
		}
	}
	if columns != nil {
		fmt.Fprintln(v.Out, "\nA column that is filled in or changed after the prediction makes a model "+
			"look better than it is.")
	}
	var others []columntable.Column
	confirmed := 0
	for _, c := range columns {
		if confirmed >= maxConfirmed && !c.LaterDate && !c.Revealing && c.Suspect == "" {
			others = append(others, c)
			continue
		}
		changes, err := v.askChanges(c)
		if err != nil {
			return nil, err
		}
		if !changes {
			confirmed++
		}
		flags = append(flags, v.inputFlags(c, changes)...)
	}
	late, err := v.askAmong(others, "The other inputs:",
		"Which of them can change after the prediction?")
	for _, c := range others {
		flags = append(flags, v.inputFlags(c, slices.Contains(late, c.Name))...)
	}
	return flags, err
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
	if c.LaterDate && c.Has(columntable.LeftOut) || c.Revealing ||
		c.Suspect != "" && c.Strength() >= strongScore {
		q.proposal = []string{yes}
	}
	answer, err := v.ask(q)
	return slices.Contains(answer, yes), err
}

// inputFlags returns the flags that exclude an input, or keep it as it is. --keep alone may list the
// values of a column that looks personal, which the user has not agreed to.
func (v *interview) inputFlags(c columntable.Column, changes bool) []Flag {
	if changes {
		return []Flag{{"ignore", c.Name}}
	}
	flags := []Flag{{"keep", c.Name}}
	if own, _ := v.summary(c.Name); own.Personal && c.Kind == schemas.ID {
		flags = append(flags, Flag{"kind", c.Name + "=id"})
	}
	return flags
}
