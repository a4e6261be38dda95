package rowsfile

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/cli"
)

func TestTryComparesAllItemsButWritesOnlySharedOnes(t *testing.T) {
	mixed := func(line int) string { return all(fmt.Sprint("mug ", line/3%20), teas(line))[line%2] }
	from := SchemaSource{Flags: &Flags{}}
	from.Draft.Label = "sku"
	d, err := draftChainFrom(t, from, "", sales("customer_id", "sku", mixed)...)
	if err != nil {
		t.Fatal(err)
	}
	if text := string(d.Text); strings.Contains(text, "mug") ||
		!strings.Contains(text, "tea 7") || !strings.Contains(d.warned, `"mug 1"`) {
		t.Errorf("%s%s", d.warned, text)
	}
	if items := d.Trial.LabelColumn().Max; items != 51 || d.Trial.Validate() != nil {
		t.Errorf("the trial has %v items: %v", items, d.Trial.Validate())
	}
}

func TestTryWithholdsRareClasses(t *testing.T) {
	checkDrafts(t, map[string]draftCase{
		"one rare class": {files: all(labelled("a b c") + "3.25,gout\n4.25,gout\n"), label: "back",
			want: all(`categories: \[a, b, c\]`, `warning: .*withholds.*"gout"`)},
		"many rows of rare classes": {label: "status", jointOnly: true,
			refusal: `rows have a value that fewer than 3 customers.*"gout"\n.*--public-values status`,
			files: all(orderLines("customer_id,status", func(i int) string {
				return cmp.Or(onlyIf(i%5 == 0, "C1,gout"), from("C%d,", 2)(i%41)+cycle("a b c")(i))
			}))},
	})
}

func TestDraftWithholdsRareImageClasses(t *testing.T) {
	dir := t.TempDir()
	for i, class := range append(slices.Repeat(all("cat", "dog"), 3), "rash", "rash") {
		if err := os.MkdirAll(filepath.Join(dir, class), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, class, fmt.Sprint(i, ".png")), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for public, want := range map[bool]string{false: "[cat, dog]", true: "[cat, dog, rash]"} {
		var notes strings.Builder
		text, err := DraftFolder(&cli.Terminal{Err: &notes}, dir, "class", public)
		if !strings.Contains(string(text), want) || strings.Contains(notes.String(), "rash") == public {
			t.Errorf("%v: %s%s", err, &notes, text)
		}
	}
}
