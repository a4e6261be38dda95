package compression

import (
	"strings"
	"testing"
)

func TestReportNamesTheRowsOfItsMetrics(t *testing.T) {
	for _, rows := range []int{0, 70} {
		var out strings.Builder
		r := Result{Rows: 20, MetricRows: rows, Variants: []Variant{{Name: "teacher"}}}
		err := r.print(&out)
		if err != nil || strings.Contains(out.String(), "validation rows instead") != (rows > 0) {
			t.Errorf("%d validation rows: %v\n%s", rows, err, &out)
		}
	}
}
