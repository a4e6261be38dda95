package samples_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/samples"
)

// The rows of a synthetic shop match its file, and their users come from the column that the schema
// ignores.
func TestShopRows(t *testing.T) {
	shop, err := samples.GenerateShop(4, 9, 5, 200)
	if err != nil {
		t.Fatal(err)
	}
	schema, rows, users, err := shop.Rows()
	if err != nil || len(rows) != 200 || len(users) != 200 || schema.Name != "shop" {
		t.Fatal(len(rows), len(users), err)
	}
	var text strings.Builder
	if err := shop.Sessions(&text, &strings.Builder{}, nil); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(text.String(), "\n")[1:]
	for i, u := range users {
		if want := strings.Split(lines[i], ",")[1]; fmt.Sprint("u", u+1) != want {
			t.Fatalf("session %d is of user %d, want %s", i, u, want)
		}
	}
}

const leafText = `{"train": {"users": ["b", "a"], "num_samples": [2, 1], "user_data": {"a": {"x": [[5, 6]], "y": [2]}, "b": {"x": [[1, 2], [3, 4]], "y": [0, 1]}}},
	"test": {"users": ["a"], "hierarchies": [], "user_data": {"a": {"x": [[7, 8.5]], "y": [3]}}}}`

func TestLEAF(t *testing.T) {
	for _, text := range []string{leafText, string(datatest.Gzip(t, leafText))} {
		train, test, owners, err := samples.LEAF(datatest.Directory(t,
			map[string]string{"f.json": text}) + "/f.json")
		if err != nil || !slices.Equal(train.X, []float32{1, 2, 3, 4, 5, 6}) ||
			!slices.Equal(train.Y, []float32{0, 1, 2}) ||
			!slices.Equal(owners.Train, []int32{0, 0, 1}) {
			t.Fatalf("%+v, %v, %v", train, owners, err)
		}
		if !slices.Equal(test.X, []float32{7, 8.5}) || test.Classes != 4 || train.Classes != 4 ||
			train.Len() != 3 || !slices.Equal(owners.Names, []string{"b", "a"}) ||
			!slices.Equal(owners.Test, []int32{1}) {
			t.Errorf("%+v, %v", test, owners)
		}
	}
}

func TestLEAFRefuses(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{`"y": [0, 1]`, `"y": [0]`,
			`train: user "b": the lengths do not match: x has 2 entries, y has 1`},
		{`"num_samples": [2, 1]`, `"num_samples": [3, 1]`,
			`train: user "b": the lengths do not match: x has 2 entries, y has 2, and num_samples is [3]`},
		{`[3, 4]`, `[3]`, `train: user "b": example 2: x has 1 values; expected 2`},
		{`"y": [2]`, `"y": [1.5]`, `train: user "a": example 1: y is 1.5; expected a class`},
		{`"y": [2]`, `"y": [-1]`, `y is -1; expected a class`},
		{`"y": [2]`, `"y": [70000]`, `expected a class number below 65536`},
		{`"y": [2]`, `"y": ["two"]`, `json: cannot unmarshal`},
		{`[5, 6]`, `[5, 1e60]`, `json: cannot unmarshal number 1e60`},
		{`[7, 8.5]`, `[7]`, "training examples have 2 values, but test examples have 1"},
		{`"users": ["b", "a"]`, `"users": ["b"]`, "train: users has 1 entries, but user_data has 2"},
		{`"users": ["b", "a"]`, `"users": ["b", "c"]`, `train: user "c" has no user_data`},
		{`"test"`, `"tests"`, "unknown field"},
		{`, "hierarchies"`, `}}, {`, "text after the object, at byte 173"},
		{leafText, `{"train": {"users": []}}`, `both a "train" key and a "test" key`},
		{leafText, `{"train": {"users": [], "user_data": {}}, "test": {}}`, "train: no examples"},
		{leafText, leafText + "{", "text after the object"},
		{leafText, "", "EOF"},
	} {
		path := datatest.Directory(t,
			map[string]string{"f.json": strings.Replace(leafText, c.old, c.new, 1)}) + "/f.json"
		_, _, _, err := samples.LEAF(path)
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.HasPrefix(err.Error(), path) {
			t.Errorf("%s: %v, want %q", c.new, err, c.want)
		}
	}
	if _, _, _, err := samples.LEAF("nothing.json"); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

func FuzzLEAF(f *testing.F) {
	f.Add([]byte(leafText))
	f.Add([]byte(`{"train": {}, "test": {}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := t.TempDir() + "/f.json"
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		train, test, owners, err := samples.LEAF(path)
		if err == nil && (train.Len() != len(owners.Train) || train.Len() == 0 || test.Len() == 0 ||
			len(train.X) != train.Len()*train.Values()) {
			t.Errorf("%d examples of %d owners, %d to test with", train.Len(), len(owners.Train),
				test.Len())
		}
	})
}
