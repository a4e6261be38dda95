package infer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
)

func TestDraftsSkipOrAskAboutEachStatus(t *testing.T) {
	for _, c := range []struct {
		statuses, flag    string
		skipped, proposal string
	}{
		{statuses: "completed,Shipped,delivered,paid,processing,on-hold,Pending payment,unfulfilled"},
		{statuses: "paid,failed,Declined,refunded,voided,rejected",
			skipped: "failed,Declined,refunded,voided,rejected"},
		{statuses: "1,2,9", proposal: "none"},
		{statuses: "1,2,9", flag: "9", skipped: "9"},
		{statuses: "1,2,9", flag: "none"},
		{statuses: "true,false", proposal: "none"},
		{statuses: "true,false", flag: "false", skipped: "false"},
		{statuses: "0,1", flag: "none"},
		{statuses: "paid,X,expired", proposal: "expired"},
		{statuses: "paid,X,expired,failed", flag: "expired", skipped: "expired,failed"},
	} {
		statuses := strings.Split(c.statuses, ",")
		text := salesLines(",quantity,status",
			func(i int) string { return fmt.Sprintf(",%d,%s", 1+i%3, statuses[i%len(statuses)]) })
		d, err := FromOneFile(readers.FormatCSV, File{Name: "f.csv", Reader: strings.NewReader(text)},
			JointOptions{Choices: Choices{History: []string{"item"}, Horizon: "7d",
				Cancelled: append([]string(nil), strings.Fields(c.flag)...)}})
		if err != nil {
			t.Fatalf("%+v: %v", c, err)
		}
		var proposal []string
		for _, q := range d.Questions {
			proposal = append(proposal, q.Flag+" "+strings.Join(q.Proposal, ","))
		}
		if got := strings.TrimPrefix(strings.Join(proposal, ";"), "cancelled "); got != c.proposal {
			t.Errorf("%+v: the questions are %+v", c, d.Questions)
		}
		column := &d.Schema.Columns[schemas.ColumnIndex(d.Schema, "status")]
		skipped := slices.DeleteFunc(statuses, func(status string) bool {
			x := make([]float64, 1)
			return schemas.FromText(column, status, x) == nil && x[0] == 0
		})
		if err := importText(d.Schema, text); err != nil || strings.Join(skipped, ",") != c.skipped {
			t.Errorf("%+v: skips %q; %v", c, skipped, err)
		}
	}
}

func TestCancelledNamesAStatus(t *testing.T) {
	text := salesLines(",quantity,status", func(i int) string { return fmt.Sprintf(",%d,A", 1+i%3) })
	_, err := FromOneFile(readers.FormatCSV, File{Name: "f.csv", Reader: strings.NewReader(text)},
		JointOptions{Choices: Choices{History: []string{"item"}, Horizon: "7d",
			Cancelled: []string{"B"}}})
	if err == nil || !strings.Contains(err.Error(), `no order line has the status "B"`) {
		t.Errorf("got %v", err)
	}
}

func TestImportsRefuseAnUnknownStatus(t *testing.T) {
	text := salesLines(",quantity,status", func(i int) string {
		return fmt.Sprintf(",%d,paid",
			1+i%3)
	})
	s := draftForecast(t, "quantity", text)
	for _, c := range []struct {
		status        string
		asIs, refused bool
	}{{"X7", false, true}, {"X7", true, false}, {"Payment failed", true, true},
		{"false", false, false}, {"packed", false, false}} {
		later := "sold_on,item,quantity,status\n2024-03-01,tea,1," + c.status + "\n"
		_, err := readers.FormatCSV.Read(strings.NewReader(later), "f", schemas.WithoutGrowth(s),
			readers.CSV{AsIs: c.asIs}, func(int, schemas.Row) error { return nil })
		if (err != nil) != c.refused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
