package interview

import (
	"strings"
	"testing"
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
