package infer

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

func partyDraft(text, label string, choices Choices) (*Draft, error) {
	return FromOneFile("", File{Name: "a.csv", Reader: strings.NewReader(text)},
		JointOptions{DraftOptions: DraftOptions{Label: label}, Choices: choices})
}

// withRareValues returns orders in which the columns sku and kind have values whose names say how
// many customers, orders or rows have them.
func withRareValues() string {
	text := "who,cart,sku,kind,at\n"
	add := func(who, cart int, value string) {
		text += fmt.Sprintf("%d,%d,%s,%[3]s,2026-03-%02d\n", who%4, cart, value, 1+cart%28)
	}
	for i := range 90 {
		add(i, i, []string{"a", "b", "c"}[i%3])
	}
	for i := range 3 {
		add(i, 100+i, "owners")
		add(i%2, 110+i, "groups")
		add(1, 120+i%2, "rows")
	}
	add(1, 130, "two")
	add(2, 131, "two")
	return text
}

func TestDraftsCountOwnersElseGroupsElseRows(t *testing.T) {
	for _, c := range []struct {
		Choices
		want string
	}{
		{Choices{Owner: "who", Group: "cart"}, "[a b c owners]"},
		{Choices{Owner: "who", Group: "cart", Baskets: true}, "[a b c owners]"},
		{Choices{Owner: None, Group: "cart"}, "[a b c groups owners]"},
		{Choices{Owner: None, Group: None}, "[a b c groups owners rows]"},
		{Choices{Owner: "who", PublicValues: []string{"sku", "kind"}}, "[a b c groups owners rows two]"},
	} {
		d, err := partyDraft(withRareValues(), "sku", c.Choices)
		if err != nil {
			t.Fatal(err)
		}
		for _, column := range d.Schema.Columns {
			got := fmt.Sprint(column.Categories)
			if (column.Name == "sku" || column.Name == "kind") && got != c.want {
				t.Errorf("%+v: %s lists %s", c, column.Name, got)
			}
		}
		told := strings.Contains(fmt.Sprint(d.Warnings, d.Remarks), `"two"`)
		if err := d.Schema.Validate(); err != nil || told != (c.PublicValues == nil) {
			t.Errorf("%+v: %v, %q, %q", c, err, d.Warnings, d.Remarks)
		}
	}
}

// The file has only four customers.
func TestFewCustomersAreStillCounted(t *testing.T) {
	text := regexp.MustCompile(`(?m)^\d`).ReplaceAllString(withRareValues(), "C100$0")
	text = strings.Replace(text, "who,cart", "customer_id,order_id", 1)
	for _, choices := range []Choices{{}, {Baskets: true}, {Keep: []string{"customer_id"}}} {
		d, err := partyDraft(text, "sku", choices)
		if err != nil {
			t.Fatal(err)
		}
		last := d.Schema.Columns[len(d.Schema.Columns)-1]
		if got := fmt.Sprint(d.Schema.LabelColumn().Categories); got != "[a b c owners]" ||
			choices.Baskets && last.By != "customer_id" {
			t.Errorf("%+v: lists %s, history by %q", choices, got, last.By)
		}
	}
}

func TestTinyDrafts(t *testing.T) {
	for text, want := range map[string]string{
		"x,y\n1.5,flu\n2.5,gout\n":           "[(withheld 1) (withheld 2)]",
		"x,y\n1.5,ja\n2.5,nein\n":            "[ja nein]",
		"x,y\n1.5,None\n2.5,gout\n3.5,flu\n": "[None (withheld 2)]",
	} {
		d, err := partyDraft(text, "y", Choices{})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(d.Schema.LabelColumn().Categories); got != want ||
			strings.Contains(fmt.Sprint(d.Notes), "gout") {
			t.Errorf("classes %s, notes %q", got, d.Notes)
		}
	}
}

func TestRareSentencesAreNoClasses(t *testing.T) {
	for _, c := range []struct {
		rows, distinct int
		public         []string
		text           bool
	}{
		{30, 30, nil, true}, {30, 30, []string{"y"}, false}, {30, 15, nil, false},
		{120, 60, nil, true}, {180, 60, nil, false},
	} {
		text := "x,y\n"
		for i := range c.rows {
			text += fmt.Sprintf("%d.5,thanks\n1.5,we will refund order %d\n", i, i%c.distinct)
		}
		d, err := FromFiles("", []File{{Name: "a.csv", Reader: strings.NewReader(text)}},
			JointOptions{DraftOptions: DraftOptions{Label: "y"}, Choices: Choices{PublicValues: c.public}})
		if (err != nil) != c.text || c.text && !strings.Contains(err.Error(), "is a text") ||
			!c.text && d.Schema.Classes() != c.distinct+1 {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// Class i has 12 rows, of as many owners or groups as its name says.
func TestTablesShareAndProposeBySupport(t *testing.T) {
	for _, who := range []schemas.Column{
		{Name: "who", Kind: schemas.ID, Owner: true}, {Name: "who", Kind: schemas.Key, Group: true},
	} {
		table := &schemas.Schema{Label: "y", Columns: []schemas.Column{{Name: "y", Shareable: true,
			Kind: schemas.Category, Categories: strings.Fields("set two three nine ten")}, who}}
		rows := func(each func(schemas.Row)) error {
			for class, n := range []int{1, 2, 3, 9, 10} {
				for i := range 12 {
					each(schemas.Row{float64(class), float64(i % n), 0})
				}
			}
			return nil
		}
		shared, _ := ToShare(table, &schemas.Schema{}, rows)
		proposed, _ := ToPropose(table, &schemas.Schema{}, []string{"y"}, rows)
		if got := fmt.Sprint(shared.Columns[0].Categories); got != "[set three nine ten]" ||
			!slices.Equal(proposed["y"], []string{"ten"}) {
			t.Errorf("%s: shared %s, proposed %s", who.Kind, got, proposed)
		}
	}
}
