package merge

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
)

// parse returns a schema with a boolean label y and a number x. The text holds its further columns
// and, after a "|", its further keys.
func parse(t *testing.T, text string) *schemas.Schema {
	t.Helper()
	columns, keys, _ := strings.Cut(text, "|")
	if !strings.Contains(keys, "label:") {
		keys = "label: y, " + keys
	}
	text = fmt.Sprintf("{name: t, unit: row, grow: true, columns: [{name: y, kind: boolean}, "+
		"{name: x, kind: numeric, max: 1}, %s], %s}", columns, keys)
	s := &schemas.Schema{}
	if err := yamlfile.Decode("schema", []byte(text), s); err != nil {
		t.Fatal(err)
	}
	s.Complete()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestDrafts(t *testing.T) {
	const number, flag = "{name: c, kind: numeric, max: 5}", "{name: c, kind: boolean}"
	const renamed = "{name: d, kind: numeric, max: 5}"
	const label, hashed = "|label: c", "{name: c, kind: id, hashed: true, max: 99}"
	const text = "{name: c, kind: text, length: 8, buckets: 99, words: 1}"
	list := func(of string) string { return "{name: c, kind: category, categories: [" + of + "]}" }
	ids := func(of string) string { return "{name: c, kind: id, categories: [" + of + "]}" }
	status := func(lists string) string { return "{name: c, " + lists + "}" + label }
	lost := status("oneOf: [lost], noneOf: [paid, sent]")
	const at, events = "{name: t, kind: time}, ", "|labelDelay: 7d, history: {by: [c]}"
	const entity, forecast = at + "{name: c, entity: true}", "|history: {by: [c], step: 1d, horizon: "
	clock := func(names string) string { return "{name: t, kind: time, timeOfDay: [" + names + "]}, " }
	sales := func(lists string) string {
		return "{name: s, cancelled: true, " + lists + "}, " + entity +
			"|label: x, history: {by: [c], step: 1d, horizon: 1d, totals: true}"
	}
	const hour = "{name: h, of: t, part: hour}"
	for name, c := range map[string]struct {
		a, b    string
		options Options
		want    string // "conflict" if the merge must fail
		message string // part of the warnings or the error
	}{
		"union of lists": {a: "{name: c, kind: category, categories: [Red, blue], shareable: true}",
			b:    "{name: c, kind: category, categories: [green, red], open: true, shareable: true}",
			want: "{name: c, kind: category, categories: [Red, blue, green], open: true, shareable: true}"},
		"shareable needs every party": {a: "{name: c, kind: category, categories: [a], shareable: true}",
			b:    "{name: c, kind: category, categories: [a]}",
			want: "{name: c, kind: category, categories: [a]}"},
		"one party's guests": {a: "{name: c, owner: true}", b: `{name: c, owner: true, guests: ["0"]}`,
			want: "conflict", message: `b lists "0" under guests, but a does not`},
		"widest range": {a: "{name: c, kind: numeric, max: 90, longTail: true, required: true}",
			b:    "{name: C, kind: numeric, min: -2, max: 7}",
			want: "{name: c, kind: numeric, min: -2, max: 90, aliases: [C]}"},
		"codes and numbers": {a: `{name: c, kind: category, categories: ["1", "9"]}`, b: number,
			want: "{name: c, kind: numeric, max: 9}", message: "it is read as a number"},
		"fractions and percentages": {a: "{name: c, kind: numeric, max: 1}",
			b:    "{name: c, kind: numeric, max: 0.5, percent: true}",
			want: "{name: c, kind: numeric, max: 1, percent: true}", message: "reads 50% as 0.5"},
		"two scales of percentages": {a: "{name: c, kind: numeric, max: 50}",
			b:    "{name: c, kind: numeric, max: 0.5, percent: true}",
			want: "conflict", message: "reads 50% as 0.5 in b"},
		"a hashed id hides the list": {a: "{name: c, kind: id, hashed: true, max: 99}",
			b:    "{name: c, kind: category, categories: [a]}",
			want: "{name: c, kind: id, hashed: true, max: 99}", message: "read as a hashed id"},
		"an entity hides the list": {a: at + "{name: c, kind: category, categories: [a]}",
			b: entity + events, want: entity + events, message: "a has another history or none"},
		"the longest horizon": {a: entity + forecast + "1d}", b: entity + forecast + "7d, number: x}",
			want: entity + forecast + "7d, number: x}", message: "use the longest"},
		"a chosen horizon": {a: entity + forecast + "1d}", b: entity + forecast + "7d}",
			options: Options{Horizon: "2"}, want: entity + forecast + "2d}"},
		"steps conflict": {a: entity + forecast + "1d}", b: entity + events, want: "conflict",
			message: "the step of the series is 1d in a"},
		"a missing entity": {a: entity + events, b: at, want: at + "|labelDelay: 7d, ignore: [c]",
			message: "no history of c"},
		"no history": {a: entity + events, b: entity + events,
			options: Options{History: []string{"none"}}, want: at + "|labelDelay: 7d, ignore: [c]"},
		"a chosen entity": {a: at + number + "|labelDelay: 7d", b: at + number + "|labelDelay: 7d",
			options: Options{History: []string{"c"}}, want: entity + events},
		"two names for the time of day": {a: clock("Time"), b: clock("Uhrzeit"),
			want: clock("Time, Uhrzeit")},
		"no time of day": {a: at, b: clock("Time"), want: "conflict",
			message: "column Time, which is missing from a"},
		"the time of day in the date": {a: at + hour, b: clock("Time") + hour,
			want: clock("Time") + hour},
		"statuses that count": {a: sales("oneOf: [void]"), b: sales("oneOf: [void], noneOf: [refund]"),
			want: sales("oneOf: [void], noneOf: [refund]")},
		"a status that only some skip": {a: sales("oneOf: [refund]"),
			b: sales("oneOf: [void], noneOf: [refund]"), want: "conflict", message: "others skip them"},
		"kinds conflict": {a: number, b: list("a"), want: "conflict",
			message: "column c is a number in a, but a category in b"},
		"ignoring a conflict": {a: number, b: list("a"), options: Options{Ignore: []string{"c"}},
			want: "|ignore: [c]"},
		"a count of 0 or 1": {a: flag, b: "{name: c, kind: numeric, min: 2, max: 5}", want: number,
			message: "read as a number"},
		"a label of 0 or 1": {a: number + label, b: flag + label, want: number + label,
			message: "read as a number"},
		"a label of few numbers": {a: number + label, b: list(`"1", "2"`) + label, want: number + label,
			message: "read as a number"},
		"a third answer": {a: flag + label, b: list("ja, nein, egal") + label,
			want:    list("ja, nein, egal") + label,
			message: "read as a category"},
		"no positive class": {a: flag + label, b: list(`"1", "2"`) + label, want: "conflict",
			message: "--positive"},
		"sizes": {a: number, b: list(`"4", XL`), want: list(`"4", XL`),
			message: "read as a category"},
		"few numeric ids": {a: number, b: hashed, want: hashed,
			message: "read as a hashed id"},
		"few texts": {a: hashed, b: text, want: text,
			message: "read as a text"},
		"few listed ids": {a: list("a"), b: ids("b, d"), want: ids("a, b, d"),
			message: "read as a listed id"},
		"short durations": {a: "{name: c, duration: hours, max: 96}",
			b: "{name: c, duration: days, max: 3}", want: "{name: c, duration: days, max: 4}",
			message: "read as a duration in days"},
		"withheld items": {a: ids("(withheld 1), (withheld 2)"), b: ids("a, b"), want: ids("a, b")},
		"withheld classes": {a: list("a, (withheld 2)") + label, b: list("b, (withheld 2)") + label,
			options: Options{AsIs: true}, want: list("a, b") + label},
		"one party ignores": {a: number, b: "|ignore: [c]", want: "|ignore: [c]",
			message: "ignored in b"},
		"kept": {a: number, b: "|ignore: [c]", options: Options{Keep: []string{"c"}},
			want: number},
		"unknown option": {options: Options{Keep: []string{"z"}}, want: "conflict", message: "--keep"},
		"one party lacks": {b: "{name: c, kind: boolean, required: true}", want: flag,
			message: "missing from a"},
		"renamed": {a: number, b: renamed, want: "conflict",
			message: "column c of a and column d of b may be one column"},
		"renamed, with an alias": {a: "{name: c, kind: numeric, max: 5, aliases: [d]}", b: renamed,
			want: "{name: c, kind: numeric, max: 5, aliases: [d]}"},
		"not renamed, and kept": {a: number, b: renamed, options: Options{Keep: []string{"d"}},
			want: number + ", " + renamed, message: "missing from a"},
		"not renamed, and ignored": {a: number, b: renamed, options: Options{Ignore: []string{"d"}},
			want: number + "|ignore: [d]", message: "missing from b"},
		"own columns of two kinds": {a: flag, b: renamed, want: flag + ", " + renamed,
			message: "missing from a"},
		"other words for an outcome": {a: lost, b: status("oneOf: [weg], noneOf: [da], pending: [bald]"),
			want: status("oneOf: [lost, weg], noneOf: [paid, sent, da], pending: [bald]")},
		"yes and no": {a: lost, b: status("oneOf: [lost, sent], noneOf: [paid]"), want: "conflict",
			options: Options{AsIs: true}, message: `true for "sent" in b, but false in a`},
		"yes and unlisted": {a: status("oneOf: [lost, void]"), b: status("oneOf: [lost]"),
			want: "conflict", message: `true for "void" in a, but false in b`},
		"pending and no": {a: lost, b: status("oneOf: [lost], noneOf: [paid], pending: [Sent]"),
			want: "conflict", message: `pending for "Sent" in b, but final in a`},
		"pending and a class": {a: list("x, sent") + label, want: "conflict", message: "same --pending",
			b: status("kind: category, categories: [x, z], pending: [sent]")},
		"one draft lacks noneOf": {a: lost, b: status("oneOf: [lost]"), want: "conflict",
			message: "--as-is"},
		"noneOf is given up": {a: lost, b: status("oneOf: [lost]"), options: Options{AsIs: true},
			want: status("oneOf: [lost]")},
		"no common class": {a: list("p, q") + label, b: list("r, s") + label, want: "conflict",
			message: "--as-is"},
		"own classes": {a: list("p, q") + label, b: list("r, s") + label, options: Options{AsIs: true},
			want: list("p, q, r, s") + label},
		"labels differ": {b: "|label: x", want: "conflict", message: "label is y in a, but x in b"},
		"label kinds differ": {a: number + "|label: c",
			b: `{name: c, kind: category, categories: ["1", many]}|label: c`, want: "conflict",
			message: "the label column c"},
		"an owner is no input": {a: "{name: c, kind: category, categories: [ann]}",
			b: "{name: c, owner: true}", want: "{name: c, owner: true}"},
		"owners differ": {a: "{name: c, owner: true}|ignore: [d]",
			b: "{name: d, owner: true}|ignore: [c]", want: "conflict", message: "same --owner"},
		"one party ignores the owner": {a: "{name: c, owner: true}", b: "|ignore: [c]",
			want: "{name: c, owner: true}", message: "every node will store it"},
		"owner is absent": {a: "{name: c, owner: true}", want: "conflict", message: "missing from b"},
		"union of keys": {a: "{name: o, key: true}|ignore: [l]",
			b:    "{name: o, key: true, group: true}, {name: l, key: true}",
			want: "{name: o, key: true, group: true}, {name: l, key: true}"},
		"one party has no key": {a: "{name: o, key: true}", b: "|ignore: [o]", want: "|ignore: [o]",
			message: "no key, because b has none"},
		"only a key for one party": {a: "{name: c, kind: numeric, max: 5, key: true}",
			b: "{name: c, key: true}", want: "{name: c, key: true}", message: "ignored in b"},
		"a kept key": {a: "{name: c, key: true}", b: "{name: c, kind: numeric, max: 5, key: true}",
			options: Options{Keep: []string{"c"}}, want: "{name: c, kind: numeric, max: 5, key: true}"},
		"spellings of derived columns, and zones": {
			a: "{name: at, kind: time, zone: UTC}, {name: h, of: at, part: hour}",
			b: "{name: AT, kind: time, zone: Asia/Tokyo}, {name: H, of: AT, part: hour}",
			want: "{name: at, kind: time, zone: Asia/Tokyo, aliases: [AT]}, " +
				"{name: h, of: at, part: hour}",
			message: "uses Asia/Tokyo"},
		"time": {a: "{name: at, kind: time}|labelDelay: 2d",
			b:       "{name: AT, kind: time}, {name: h, of: AT, part: hour}|labelDelay: 10d",
			want:    "{name: at, kind: time, aliases: [AT]}, {name: h, of: at, part: hour}|labelDelay: 10d",
			message: "all parties use 10d"},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := parse(t, c.a), parse(t, c.b)
			c.options.Name, c.options.SameName = "t", strings.EqualFold
			got, warnings, err := Drafts([]Source{{"a", a}, {"b", b}}, c.options)
			said := strings.Join(warnings, "\n")
			switch {
			case (err != nil) != (c.want == "conflict"):
				t.Fatalf("error %v, want %s", err, c.want)
			case err != nil:
				said = err.Error()
			case got.Digest() != parse(t, c.want).Digest():
				t.Errorf("got %s, want %s", got.Encode(), c.want)
			}
			if !strings.Contains(said, c.message) || c.message == "" && said != "" {
				t.Errorf("reported %q, want %q", said, c.message)
			}
			if a.Digest() != parse(t, c.a).Digest() || b.Digest() != parse(t, c.b).Digest() {
				t.Error("the merge modified a draft")
			}
		})
	}
}

func TestExtendKeepsPositionsAndWidensHistories(t *testing.T) {
	log := func(items string, n int) *schemas.Schema {
		return parse(t, fmt.Sprintf("{name: i, kind: id, categories: [%s], required: true}, "+
			"{name: u, owner: true, required: true}, {name: at, kind: time, required: true}, "+
			"{name: h, kind: sequence, of: i, by: u, length: 5, max: %d}|label: i", items, n))
	}
	base := log("b, a", 2)
	got, err := Extend(base, Source{"north", log("a, c", 2)}, Source{"south", log("d, c", 2)})
	if err != nil || got.Digest() != log("b, a, c, d", 4).Digest() || !got.Covers(base) {
		t.Errorf("got %+v, %v", got, err)
	}
	_, err = Extend(base, Source{"west", parse(t, "{name: i, kind: boolean}")})
	if err == nil || !strings.Contains(err.Error(), "in west it is a boolean") {
		t.Errorf("a conflict gives %v", err)
	}
}

func TestExtendReadsCategoriesAsDraftsDoes(t *testing.T) {
	draft := Source{"south", parse(t, `{name: c, kind: category, categories: ["1", "9"]}`)}
	for _, column := range []string{"kind: numeric, max: 5", "kind: id, hashed: true, max: 99",
		"kind: text, length: 8, buckets: 99, words: 1", "group: true", "owner: true"} {
		base := parse(t, "{name: c, "+column+"}")
		want := parse(t, "{name: c, "+strings.Replace(column, "max: 5", "max: 9", 1)+"}")
		if got, err := Extend(base, draft); err != nil || got.Digest() != want.Digest() {
			t.Errorf("%s: got %+v, %v", column, got, err)
		}
	}
	if _, err := Extend(parse(t, "{name: c, kind: numeric, max: 5}|label: c"), draft); err == nil {
		t.Error("classes were merged into a numeric label")
	}
}
