package data

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"
)

func TestTimesThatAreNumbers(t *testing.T) {
	for text, want := range map[string]string{
		"20200304": "00:00", "202003041630": "16:30", "20200304163000": "16:30", "1583339400": "16:30",
		"1583339400000": "16:30", "1583339400000000": "16:30", "1583339400000000000": "16:30",
	} {
		if got := wallTime(text).Format("2006-01-02 15:04"); got != "2020-03-04 "+want {
			t.Errorf("%s is %s", text, got)
		}
	}
}

// Feedback on 5 March 2020 lies between the rows that are stored and those of later days.
func TestFeedbackIsTheNewestRow(t *testing.T) {
	s := (&Purchases{Items: make([]string, 5)}).Schema(1)
	for stored, later := range map[float64]float64{
		20200304: 20200306, 20200304163000: 20200306000000, 1583339400e3: 1583500000e3,
		1583420000: 1583500000, // a clock that is ahead
	} {
		row := Row{7, 0, 0, 1}
		h := NewHoldings(s, nil)
		row[h.time] = stored
		h.Add(row)
		row[h.time] = math.NaN()
		if h.Complete(row, 1583400000); !(stored < row[h.time] && row[h.time] < later) {
			t.Errorf("feedback after %f has the time %f", stored, row[h.time])
		}
	}
}

func TestZonesAndWarningsOfTimes(t *testing.T) {
	s := &Schema{Label: "y", Columns: []Column{{Name: "at", Kind: Time}, {Name: "y", Kind: Boolean}}}
	for _, c := range []struct{ zone, at, want string }{
		{"+08:00", "2020-03-05 00:30", "1583339400 [] <nil>"},
		{"+08:00", "2020-03-04 16:30 UTC", "1583339400 [] <nil>"},
		{"+08:00", "2020-03-04T17:30+01:00", "1583339400 [] <nil>"},
		{"Atlantis", "1", "want an offset"},
		{"", time.Now().UTC().Add(time.Hour).Format(time.DateTime), "in the future"},
		{"", "1583339400,1\n1583339400000", "different units"},
	} {
		var at float64
		skipped, err := CSV{Zone: c.zone}.Read(strings.NewReader("at,y\n"+c.at+",1\n"), "f", s,
			func(_ int, row Row) error { at = row[0]; return nil })
		if got := fmt.Sprintf("%.0f %v %v", at, skipped.Warnings, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
