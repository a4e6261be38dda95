package plot

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var textElement = regexp.MustCompile(`<text[^>]*>([^<]*)`)

func TestLongNamesAreWrappedAndKeptWhole(t *testing.T) {
	name := strings.Repeat("北京市朝阳区", 7) + "一号店"
	points := []float64{1, 2}
	for what, svg := range map[string]string{
		"title":    Chart{Title: name, Lines: []Line{{X: points, Y: points}}}.SVG(),
		"no data":  Chart{Title: name}.SVG(),
		"x label":  Chart{XLabel: name, Lines: []Line{{X: points, Y: points}}}.SVG(),
		"legend":   Chart{Lines: []Line{{Name: name, X: points, Y: points}}}.SVG(),
		"interval": Intervals{Rows: []Interval{{Name: name}}}.SVG(),
		"part":     Bars{Parts: []string{name}, Rows: []string{"1"}, Cells: [][]float64{{1}}}.SVG(),
	} {
		all := ""
		for _, text := range textElement.FindAllStringSubmatch(svg, -1) {
			if 12*len([]rune(text[1])) > width {
				t.Errorf("%s: %s does not fit", what, text[1])
			}
			all += text[1]
		}
		if !strings.Contains(all, name) {
			t.Errorf("%s: the name is not whole in %s", what, all)
		}
	}
}

func TestWrap(t *testing.T) {
	for text, want := range map[string][]string{
		"":                  {""},
		"aaaa bbbb cc":      {"aaaa", "bbbb", "cc"},
		"aaaaaaa":           {"aaaaa", "aa"},
		"u5317-u4eac-u5e97": {"北京店"},
	} {
		if got := wrap(text, 40); !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestRowNamesKeepTheirEnds(t *testing.T) {
	svg := Bars{Rows: []string{"1 北京市朝阳区建国门外大街一号店"}, Cells: [][]float64{{1}}}.SVG()
	if !strings.Contains(svg, ">1 北京市朝…大街一号店<") {
		t.Error(svg)
	}
}

func TestMonthsAreLabelledAtTheirStart(t *testing.T) {
	// 11 January 1970 to 1 January 1971
	values, label := Chart{Days: true}.xTicks(10, 365)
	if !slices.Equal(values, []float64{90, 181, 273, 365}) || label(90) != "Apr 1970" {
		t.Error(values, label(90))
	}
}
