package bridge

import (
	"math"
	"os"
	"strings"
	"testing"
)

func TestReplies(t *testing.T) {
	file, err := os.ReadFile("../../../model/predict/testdata/visits.safetensors")
	if err != nil {
		t.Fatal(err)
	}
	var b Bridge
	for _, c := range [][2]string{
		{b.Predict(`{}`), `{"error":"no release is loaded"}`},
		{b.Load(file[:9]), `{"error":`},
		{b.Load(file), `{"value":{"image":"","inputs":["pages","city"],"labels":[],"name":"visits",`},
		{b.Predict(`{"values":`), `{"error":"read request: `},
		{b.Predict(`{"values":{"pages":14}}`), `{"value":{"alert":true,"probability":0.88`},
		{b.Predict(`{"values":{"city":"` + strings.Repeat("a", 1<<20+1) + `"}}`),
			`{"error":"row 1: input city: the text has 1048577 bytes`},
		{b.Predict(`{"values":{"pages":14},"exclude":[` + strings.Repeat(`"a",`, 1<<18) + `"a"]}`),
			`{"error":"parameter exclude: the list has 262145 items`},
		{encodeReply(func() (any, error) { panic("index") }), `{"error":"internal error in choir`},
		{encodeReply(func() (any, error) { return math.NaN(), nil }), `{"error":"json: `},
	} {
		if !strings.HasPrefix(c[0], c[1]) {
			t.Errorf("%s, want %s", c[0], c[1])
		}
	}
}
