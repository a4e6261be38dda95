package boosters_test

import (
	"slices"
	"strings"
	"testing"

	"choir.example/model"
)

func warningsOf(t *testing.T, file string) (all []string) {
	t.Helper()
	warn := func(warning string) { all = append(all, warning) }
	if _, err := model.ImportONNX([]byte(file), model.ONNXSource{Warn: warn}); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestFilesOfTestedReleasesGetNoWarning(t *testing.T) {
	for i, s := range samples(t) {
		if got := warningsOf(t, s.File); got != nil {
			t.Errorf("sample %d: %q", i, got)
		}
	}
}

func TestUnknownKeysAndUntestedVersionsGetAWarning(t *testing.T) {
	const unknown, booster = "unknown keys are ignored: ", `"learner.gradient_booster.`
	all := slices.Concat(readSamples(t, "testdata/xgboost-3.4.1.json.gz"),
		readSamples(t, "testdata/xgboost-2.1.4.json.gz"),
		readSamples(t, "testdata/lightgbm-4.7.0.json.gz"))
	for _, c := range []struct{ old, new, want string }{
		{`[3,4,1]`, `[3,5,0]`, `XGBoost version "3.5" is untested (tested: 2.1 to 3.4)`},
		{`[2,1,4]`, `[1,7,6]`, `XGBoost version "1.7" is untested (tested: 2.1 to 3.4)`},
		{`"tree_info":`, `"scale":[2],"tree_info":`, unknown + booster + `model.scale"`},
		{`"parents":`, `"new\u001b":{},"parents":`, unknown + booster + `model.trees.new\x1b"`},
		{`"gbtree":{`, `"gbtree":{"x":NaN,`, unknown + booster + `gbtree.x"`},
		{`"version":`, `"a":0,"b":0,"c":0,"d":0,"e":0,"f":0,"g":0,"h":0,"i":0,"version":`,
			unknown + `"a" "b" "c" "d" "e" "f" "g" "h" and more`},
		{"version=v4", "version=v5", `LightGBM format "v5" is untested (tested: v3 and v4)`},
		{"\nlabel_index=", "\noffset=1\nlabel_index=", unknown + `"offset"`},
		{"\nshrinkage=", "\nleaf_scale=2\nshrinkage=", unknown + `"leaf_scale"`},
	} {
		at := slices.IndexFunc(all, func(s sample) bool { return strings.Contains(s.File, c.old) })
		if at < 0 {
			t.Fatalf("no sample has %s", c.old)
		}
		file := strings.ReplaceAll(all[at].File, c.old, c.new)
		if got := warningsOf(t, file); !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: got %q, want %s", c.new, got, c.want)
		}
	}
}
