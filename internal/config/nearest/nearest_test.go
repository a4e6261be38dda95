package nearest

import "testing"

func TestWord(t *testing.T) {
	known := []string{"fashion-mnist", "mnist", "shoppers"}
	for word, want := range map[string]string{
		"minst": "mnist", "MNIST": "mnist", "fashion": "fashion-mnist", "SHOP": "shoppers", "fa": "",
		"fashion-minst": "fashion-mnist", "shopers": "shoppers", "imagenet": "", "": "",
	} {
		if got := Word(word, known); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
}

// If the given word is a prefix of several known words, either the nearest is suggested or none is.
func TestWordBegun(t *testing.T) {
	known := []string{"dirichlet", "iid", "quantity-dirichlet", "quantity-lognormal"}
	for word, want := range map[string]string{"diric": "dirichlet", "quantity": "",
		"quantity-log": "quantity-lognormal", "ii": "iid"} {
		if got := Word(word, known); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
}

func TestOneOf(t *testing.T) {
	if got, want := OneOf("shoper", []string{"mnist", "shoppers"}),
		"did you mean shoppers? expected one of mnist, shoppers"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	if got, want := OneOf("imagenet", []string{"mnist", "shoppers"}),
		"expected one of mnist, shoppers"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestUnknown(t *testing.T) {
	err := &Unknown{"adma", []string{"adam", "sgd"}}
	if got, want := err.Error(), `"adma"; expected one of adam, sgd`; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// From "kitten" to "sitting" takes two substitutions and one insertion.
func TestDistance(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{{"kitten", "sitting", 3}, {"", "abc", 3}, {"abc", "", 3}, {"same", "same", 0}, {"ab", "ba", 2}} {
		if got := editDistance(c.a, c.b); got != c.want {
			t.Errorf("%q to %q: %d, want %d", c.a, c.b, got, c.want)
		}
	}
}
