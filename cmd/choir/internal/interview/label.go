package interview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/columntable"
	"choir.example/internal/data/infer"
)

// The answers that say what to predict about the label. The last two are also flags.
const itself, filled, baskets = "value", "filled", "baskets"

// askLabel asks for the label and the meaning of its values.
func (v *interview) askLabel() (flags []Flag, err error) {
	name, draft := []string{v.Label}, v.current
	if v.Label == "" {
		q := question{text: "Which column should the model predict?", options: v.columns(nil)}
		if draft.Table != nil {
			q.proposal = []string{draft.Table.Label}
		}
		fmt.Fprintln(v.Out)
		if name, err = v.ask(q); err != nil {
			return nil, err
		}
		flags = flagsFor("label", name)
		if !slices.Equal(name, q.proposal) {
			// This only finds proposals. The next answers may fix its error.
			draft, _ = v.Draft(slices.Concat(v.flags, flags))
		}
	}
	label, found := v.summary(name[0])
	if !found || slices.ContainsFunc([]string{"since", filled, baskets}, v.Given) ||
		draft.Table != nil && draft.Table.Events {
		return flags, nil
	}
	var meaning []Flag
	switch {
	case label.Dates:
		meaning, err = v.askSince(label)
	case label.Counts != nil && len(label.Counts) <= columntable.MaxValues:
		meaning, err = v.askValues(label, draft.Table)
	case !v.Given("positive"):
		meaning, err = v.askManyValues(label)
	}
	return append(flags, meaning...), err
}

// askSince asks what to predict about a date.
func (v *interview) askSince(label infer.Summary) ([]Flag, error) {
	starts := v.columns(func(c infer.Summary) bool { return c.Dates })
	if v.current.Table != nil {
		starts = append(v.current.Table.Named(columntable.Time), starts...)
	}
	starts = slices.DeleteFunc(starts, func(name string) bool { return name == label.Name })
	fmt.Fprintf(v.Out, "To predict only whether there is a date, answer %q.\n", filled)
	answer, err := v.ask(question{text: "Predict the time from which column to " + label.Name + "?",
		options: v.columns(nil), words: []string{filled}, proposal: append(starts, filled)[:1]})
	if slices.Equal(answer, []string{filled}) {
		return []Flag{{Name: filled}}, nil
	}
	return flagsFor("since", answer), err
}

const alternatives = `You can answer "value" to predict the value itself, "filled" to predict
whether there is one, or "baskets" to recommend the values as items.
`

// askManyValues asks what to predict about numbers, items or many classes.
func (v *interview) askManyValues(label infer.Summary) ([]Flag, error) {
	fmt.Fprint(v.Out, alternatives)
	answer, err := v.ask(question{text: "What should the model predict about " + label.Name + "?",
		words: []string{itself, filled, baskets}, proposal: []string{itself}})
	if err != nil || answer[0] == itself {
		return nil, err
	}
	return []Flag{{Name: answer[0]}}, nil
}

// askValues asks which of a few values mean yes, and which are pending. `proposed` may be nil.
func (v *interview) askValues(
	label infer.Summary, proposed *columntable.Table,
) (flags []Flag, err error) {
	values := columntable.ByFrequency(label.Counts)
	if err := v.listValues(values, label); err != nil {
		return nil, err
	}
	if !v.Given("positive") {
		if flags, err = v.askPositive(values, proposed); err != nil {
			return nil, err
		}
	}
	binary := len(values)+min(label.Empty, 1) <= 2
	if v.Given("pending") || binary || slices.Contains(flags, Flag{Name: baskets}) {
		return flags, nil
	}
	pending, err := v.ask(question{text: "Which values mean that the outcome is not known yet?",
		options: values, several: true, words: none, proposal: none})
	if slices.Equal(pending, none) {
		return flags, nil
	}
	return append(flags, flagsFor("pending", pending)...), err
}

// listValues prints the values of a column with their numbers.
func (v *interview) listValues(values []string, column infer.Summary) error {
	list := cli.NewDataTable("#", "VALUE", "ROWS")
	for i, value := range values {
		list.Add(position(values, i), value, column.Counts[value])
	}
	if column.Empty > 0 {
		list.Add("", "(empty)", column.Empty)
	}
	return list.Print(v.Out, "")
}

func (v *interview) askPositive(values []string, proposed *columntable.Table) ([]Flag, error) {
	q := question{text: "Which values mean yes?", options: values, several: true,
		words: []string{itself, filled, baskets}}
	for _, value := range cmp.Or(proposed, &columntable.Table{}).Values {
		if value.Meaning == columntable.Yes && slices.Contains(values, value.Text) {
			q.proposal = append(q.proposal, value.Text)
		}
	}
	if q.proposal == nil {
		q.proposal = []string{itself}
	}
	fmt.Fprint(v.Out, alternatives)
	switch answer, err := v.ask(q); {
	case err != nil, slices.Equal(answer, q.proposal):
		return nil, err
	case slices.Contains(values, answer[0]):
		return []Flag{{"positive", strings.Join(answer, ",")}}, nil
	case answer[0] == itself:
		return nil, nil
	default:
		return []Flag{{Name: answer[0]}}, nil
	}
}

// position returns the number that names option i, or "" if the options have none.
func position(options []string, i int) string {
	if !numbered(options) {
		return ""
	}
	return strconv.Itoa(i + 1)
}
