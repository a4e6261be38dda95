package shopsfile

import (
	"reflect"
	"strings"
	"testing"
)

func TestSplitKeepsAwkwardValuesApart(t *testing.T) {
	t.Chdir(t.TempDir())
	var groups []Group
	for _, value := range []string{"North", "north", "München", "北京", "shop-1", "007", "null", "?",
		"a: [b], #c", "St. Gallen", "St Gallen", "محمد علي"} {
		groups = append(groups, Group{value, []string{value}})
	}
	shops := Split(Shop{Name: "all", File: "all.csv"}, "Shop Name", groups)
	var names []string
	for _, s := range shops {
		names = append(names, s.Name)
	}
	want := "shop-2 north munchen u5317-u4eac shop-1 007 null shop-8 a-b-c shop-10 shop-11 shop-12"
	if got := strings.Join(names, " "); got != want {
		t.Errorf("names %s, want %s", got, want)
	}
	text, err := Encode("chain", shops)
	if err != nil {
		t.Fatal(err)
	}
	write(t, "chain", text)
	if got, err := Read("chain"); err != nil || !reflect.DeepEqual(got, shops) {
		t.Errorf("read %+v, %v from\n%s", got, err, text)
	}
}
