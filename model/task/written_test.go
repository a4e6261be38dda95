package task

import (
	"fmt"
	"strings"
	"testing"
)

func TestAWrittenHistoryIsTheSequenceWithTheLabelsMax(t *testing.T) {
	const label = `{"name":"y","kind":"id","min":1,"max":9}`
	sequence := func(name string, limit int) string {
		return fmt.Sprintf(`{"name":%q,"kind":"sequence","length":2,"max":%d},`, name, limit)
	}
	taskUnderTest, err := Of(schema(t, sequence("pages", 20)+sequence("bought", 9)+label))
	if got, _ := taskUnderTest.(nextItemTask); err != nil || got.from != 3 || got.to != 5 {
		t.Errorf("%+v, %v; want the features 3 and 4", taskUnderTest, err)
	}
	for want, columns := range map[string]string{
		"in a sequence column with max: 9": sequence("a", 20) + label,
		"both a and b":                     sequence("a", 9) + sequence("b", 9) + label,
		"start at 0": sequence("a", 9) +
			`{"name":"y","kind":"id","max":9,"required":true}`,
		"has named items": sequence("a", 2) +
			`{"name":"y","kind":"id","min":1,"max":2,"categories":["2","1"]}`,
	} {
		if _, err := Of(schema(t, columns)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
