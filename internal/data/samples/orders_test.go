package samples_test

import (
	"reflect"
	"strings"
	"testing"

	"choir.example/internal/data/samples"
)

func TestASeedGivesTheSameFiles(t *testing.T) {
	if !reflect.DeepEqual(samples.GenerateOrders(1), samples.GenerateOrders(1)) ||
		reflect.DeepEqual(samples.GenerateOrders(1), samples.GenerateOrders(2)) {
		t.Error("the files do not follow the seed")
	}
}

func TestTheSecondDayRepeatsOrdersAndClosesTheOpenOnes(t *testing.T) {
	text := map[string]string{}
	for _, f := range samples.GenerateOrders(1) {
		text[f.Path] = string(f.Text)
	}
	count := func(path, in string) (all, found int) {
		_, rows, _ := strings.Cut(text[path], "\n")
		for row := range strings.Lines(rows) {
			all++
			if strings.Contains(text[in], strings.TrimSpace(row)) {
				found++
			}
		}
		return all, found
	}
	if all, old := count("day2/south.csv", "south.csv"); all != 350 || old != 300 {
		t.Errorf("the second day repeats %d of its %d orders", old, all)
	}
	if all, closed := count("open-orders.csv", "day2/north.csv"); all != 50 || closed != all {
		t.Errorf("the second day closes %d of %d open orders", closed, all)
	}
}
