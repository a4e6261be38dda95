package yamlfile

import "testing"

func TestSetKeys(t *testing.T) {
	const entry = "http: \"a:1\"\n"
	for before, want := range map[string]string{
		"# mine\n\nhttp: b:2 # old\n\nx: 1\n": "# mine\n\n" + entry + "\nx: 1\n",
		"http: b:2\r\nx: 1\r\n":               entry + "x: 1\r\n",
		"'http': b:2":                         entry,
		"http:\n  b:2\nx: 1\n":                entry + "x: 1\n",
		"http:\n\nx: 1\n":                     entry + "\nx: 1\n",
		"\ufeffhttp: b:2\nx: 1\n":             entry + "x: 1\n",
		"x:\n  http: b:2\n\n":                 "x:\n  http: b:2\n" + entry,
		"# empty\n":                           "# empty\n" + entry,
		"{x: 1, http: b}\n":                   "", // rejected
		"x: [\n":                              "",
	} {
		got, err := SetKeys([]byte(before), map[string]string{"http": "a:1"})
		if string(got) != want || (err != nil) != (want == "") {
			t.Errorf("%q gives %q, want %q: %v", before, got, want, err)
		}
	}
}
