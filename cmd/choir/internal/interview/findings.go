package interview

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/columntable"
	"choir.example/internal/data/infer"
	"choir.example/internal/present/format"
)

// finding returns the question of the current draft that a flag answers, or nil.
func (v *interview) finding(flag string) *infer.Question {
	for _, q := range v.current.Questions {
		if q.Flag == flag {
			return &q
		}
	}
	return nil
}

// askAbout shows a finding before its question.
func (v *interview) askAbout(f *infer.Question, q question) ([]string, error) {
	fmt.Fprintln(v.Out, format.OneLine(f.Column+": "+f.Finding+"."))
	return v.ask(q)
}

func pendingQuestion(values, proposal []string) question {
	return question{text: "Which values mean that the outcome is not known yet?", options: values,
		several: true, words: none, proposal: proposal}
}

func (v *interview) askPending() ([]Flag, error) {
	f := v.finding("pending")
	if f == nil {
		return nil, nil
	}
	label, _ := v.summary(f.Column)
	answer, err := v.askAbout(f, pendingQuestion(columntable.ByFrequency(label.Counts), f.Proposal))
	return flagsFor(f.Flag, answer), err
}

// askCancelled asks about the unknown statuses of all columns, because one flag answers for all.
func (v *interview) askCancelled() (flags []Flag, err error) {
	var cancelled []string
	for _, f := range v.current.Questions {
		if f.Flag != "cancelled" {
			continue
		}
		statuses, _ := v.summary(f.Column)
		answer, err := v.askAbout(&f, question{text: "Which statuses mean that a line is no sale?",
			options: columntable.ByFrequency(statuses.Counts), several: true, words: none,
			proposal: f.Proposal})
		if err != nil {
			return nil, err
		}
		if !slices.Equal(answer, none) {
			cancelled = append(cancelled, answer...)
		}
		flags = flagsFor(f.Flag, none)
	}
	if cancelled != nil {
		flags = flagsFor("cancelled", cancelled)
	}
	return flags, nil
}

func (v *interview) askGuests() ([]Flag, error) {
	f := v.finding("guests")
	if f == nil {
		return nil, nil
	}
	q := question{text: "Which ids stand for guests?", options: f.Proposal, several: true,
		words: none, proposal: f.Proposal}
	if q.proposal == nil {
		q.proposal = none
	}
	answer, err := v.askAbout(f, q)
	flags := flagsFor(f.Flag, answer)
	owner := Flag{"owner", f.Column}
	if err != nil || slices.Equal(answer, none) || v.Given("owner") || slices.Contains(v.flags, owner) {
		return flags, err
	}
	return append([]Flag{owner}, flags...), nil
}

func (v *interview) askDelay() ([]Flag, error) {
	f := v.finding("label-delay")
	if t := v.current.Table; f == nil && mayHideOpenRows(t) && !v.Given("label-delay") {
		f = &infer.Question{Flag: "label-delay", Column: t.Label, Proposal: []string{"0"},
			Finding: "a no would count as final, even if it may still become a yes"}
	}
	if f == nil {
		return nil, nil
	}
	answer, err := v.askAbout(f, question{free: true, proposal: f.Proposal,
		text: "How long does it take until a row's outcome is final, such as 30d or 0?"})
	return flagsFor(f.Flag, answer), err
}

// mayHideOpenRows reports whether dated rows have a yes/no label without a value for open rows. No
// cell then shows which outcomes may still change.
func mayHideOpenRows(t *columntable.Table) bool {
	has := func(meaning columntable.Meaning) bool {
		return slices.ContainsFunc(t.Values, func(v columntable.Value) bool { return v.Meaning == meaning })
	}
	return t != nil && t.Named(columntable.Time) != nil && has(columntable.No) &&
		!has(columntable.Pending)
}

// askLateTime asks about a doubtful time column, such as one that open rows lack.
func (v *interview) askLateTime() ([]Flag, error) {
	f := v.finding("time")
	if f == nil {
		return nil, nil
	}
	answer, err := v.askAbout(f, question{text: "Does " + f.Column + " say when the prediction is made?",
		words: []string{yes, no}, proposal: []string{no}})
	if slices.Contains(answer, yes) {
		return []Flag{{"time", f.Column}}, nil
	}
	return []Flag{{"ignore", f.Column}}, err
}

// askAsIs asks about the findings that --as-is accepts. Any other remedy changes the files.
func (v *interview) askAsIs() (flags []Flag, err error) {
	for _, f := range v.current.Questions {
		if f.Flag != "as-is" {
			continue
		}
		answer, err := v.askAbout(&f,
			question{text: "Is that correct?", words: []string{yes, no}, proposal: []string{no}})
		if !slices.Contains(answer, yes) {
			return nil, cmp.Or(err, infer.Unanswered(f))
		}
		flags = []Flag{{Name: f.Flag}}
	}
	return flags, nil
}
