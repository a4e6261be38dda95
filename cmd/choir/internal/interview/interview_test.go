package interview

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/columntable"
	"choir.example/internal/data/infer"
)

func TestAnswers(t *testing.T) {
	q := question{options: []string{"订单号", "line no", "a,b"}, words: none, several: true,
		proposal: []string{"line no"}}
	for line, want := range map[string]string{
		"": "line no", "订单号": "订单号", "１，２": "订单号|line no", "2 1 2": "line no|订单号",
		"订单号、LINE_NO": "订单号|line no", "a,b": "a,b", "N": "none", "4": "", "1,x": "", ",": "",
	} {
		if got := strings.Join(q.parse(line), "|"); got != want {
			t.Errorf("%q: got %q, want %q", line, got, want)
		}
	}
	codes := question{options: []string{"2", "0", "7"}}
	if got := codes.parse("2"); got[0] != "2" || codes.parse("1") != nil || codes.parse("2,7") != nil {
		t.Errorf("numbers must name one value, and not a position: %q", got)
	}
}

func TestCommand(t *testing.T) {
	got := Command([]string{"try", "--interactive", "--", "-a.csv"},
		[]Flag{{"label", "it's"}, {Name: "filled"}, {"pending", "-"}})
	if want := `choir try --label 'it'\''s' --filled '--pending=-' -- -a.csv`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestEveryInputIsSettled(t *testing.T) {
	table := &columntable.Table{}
	for _, name := range strings.Fields("a b c d e f g h planned") {
		table.Columns = append(table.Columns, columntable.Column{Name: name,
			Roles: []columntable.Role{columntable.Input}, LaterDate: name == "planned"})
	}
	// a changes, b to f do not, and the planned date does. Of the others, the second one changes.
	answers := strings.NewReader("yes\n\n\n\n\n\nyes\n2\n")
	v := &interview{Config: Config{Out: io.Discard}, current: Draft{Table: table},
		prompt: prompt{in: bufio.NewReader(answers), out: io.Discard}}
	flags, err := v.askInputs()
	const want = "choir --ignore a --keep b --keep c --keep d --keep e --keep f --ignore planned " +
		"--keep g --ignore h"
	if got := Command(nil, flags); err != nil || got != want {
		t.Errorf("%s: %v", got, err)
	}
}

func TestExportsAreAskedOnlyWhereTheyMatter(t *testing.T) {
	dated := []columntable.Column{{Name: "at", Roles: []columntable.Role{columntable.Time}}}
	for name, c := range map[string]struct {
		table        columntable.Table
		answer, want string
	}{
		"answered": {columntable.Table{Columns: dated}, "maybe\nc\n",
			"choir --exports complete"},
		"postponed":    {columntable.Table{Columns: dated}, "\n", "choir"},
		"input ended":  {columntable.Table{Columns: dated}, "", "choir"},
		"events":       {columntable.Table{Columns: dated, Events: true}, "c\n", "choir"},
		"unidentified": {columntable.Table{}, "c\n", "choir"},
	} {
		v := &interview{Config: Config{Out: io.Discard, AskExports: true},
			current: Draft{Table: &c.table},
			prompt:  prompt{in: bufio.NewReader(strings.NewReader(c.answer)), out: io.Discard}}
		flags, err := v.askExports()
		if got := Command(nil, flags); err != nil || got != c.want {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestFindingsAreAskedWithTheirProposals(t *testing.T) {
	draft := Draft{Files: []infer.Summary{{Name: "y", Counts: map[string]int{"paid": 9, "open": 2}}},
		Questions: []infer.Question{{Flag: "pending", Column: "y", Proposal: []string{"open"}},
			{Flag: "label-delay", Column: "y", Proposal: []string{"40d"}},
			{Flag: "owner", Column: "card", Proposal: []string{"card"}},
			{Flag: "cancelled", Column: "status", Proposal: []string{"lost"}}}}
	draft.Files = append(draft.Files, infer.Summary{Name: "card"},
		infer.Summary{Name: "status", Counts: map[string]int{"A": 9, "lost": 2}})
	for answers, want := range map[string]string{
		"\n\n\n\n":              "choir --pending open --label-delay 40d --owner card --cancelled lost",
		"none\n0\nnone\nnone\n": "choir --pending none --label-delay 0 --owner none --cancelled none",
	} {
		v := &interview{Config: Config{Out: io.Discard}, current: draft,
			prompt: prompt{in: bufio.NewReader(strings.NewReader(answers)), out: io.Discard}}
		var flags []Flag
		for _, ask := range []func() ([]Flag, error){v.askPending, v.askDelay, v.askCustomer,
			v.askCancelled} {
			answer, err := ask()
			if err != nil {
				t.Fatal(err)
			}
			flags = append(flags, answer...)
		}
		if got := Command(nil, flags); got != want {
			t.Errorf("%q: got %s, want %s", answers, got, want)
		}
	}
}

func TestDelayIsAskedIfOpenRowsMayLookFinal(t *testing.T) {
	dated := []columntable.Column{{Name: "at", Roles: []columntable.Role{columntable.Time}}}
	no := columntable.Value{Meaning: columntable.No}
	pending := columntable.Value{Meaning: columntable.Pending}
	for name, c := range map[string]struct {
		table columntable.Table
		given bool
		want  string
	}{
		"yes or no": {columntable.Table{Columns: dated, Values: []columntable.Value{no}}, false,
			"choir --label-delay 30d"},
		"given": {columntable.Table{Columns: dated, Values: []columntable.Value{no}}, true, "choir"},
		"pending": {columntable.Table{Columns: dated, Values: []columntable.Value{no, pending}},
			false, "choir"},
		"undated": {columntable.Table{Values: []columntable.Value{no}}, false, "choir"},
		"number":  {columntable.Table{Columns: dated}, false, "choir"},
	} {
		v := &interview{Config: Config{Out: io.Discard, Given: func(string) bool { return c.given }},
			current: Draft{Table: &c.table},
			prompt:  prompt{in: bufio.NewReader(strings.NewReader("30d\n")), out: io.Discard}}
		flags, err := v.askDelay()
		if got := Command(nil, flags); err != nil || got != c.want {
			t.Errorf("%s: %s, %v", name, got, err)
		}
	}
}

func TestGuestsAreNamedWithTheirColumn(t *testing.T) {
	draft := Draft{Questions: []infer.Question{
		{Flag: "guests", Column: "card", Proposal: []string{"guest", "-1"}}}}
	for answer, want := range map[string]string{
		"\n":     "choir --owner card --guests guest '--guests=-1'",
		"none\n": "choir --guests none",
	} {
		v := &interview{Config: Config{Out: io.Discard, Given: func(string) bool { return false }},
			current: draft, prompt: prompt{in: bufio.NewReader(strings.NewReader(answer)), out: io.Discard}}
		flags, err := v.askGuests()
		if got := Command(nil, flags); err != nil || got != want {
			t.Errorf("%q: got %s, %v, want %s", answer, got, err, want)
		}
	}
}

func TestAnIDThatMayBeAPersonsIsNotProposedForGuests(t *testing.T) {
	v := &interview{Config: Config{Out: io.Discard},
		current: Draft{Questions: []infer.Question{{Flag: "guests", Column: "card"}}},
		prompt:  prompt{in: bufio.NewReader(strings.NewReader("\n")), out: io.Discard}}
	flags, err := v.askGuests()
	if got := Command(nil, flags); err != nil || got != "choir --guests none" {
		t.Errorf("got %s, %v", got, err)
	}
}
