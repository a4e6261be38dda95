package yamlfile

import (
	"errors"
	"testing"

	"choir.example/internal/usererr"
)

func TestAKeyOutsideItsSection(t *testing.T) {
	type section struct {
		Codec string `yaml:"codec"`
		Seed  int    `yaml:"seed"`
	}
	var file struct {
		Model string   `yaml:"model"`
		Seeds []int    `yaml:"seeds"`
		Up    section  `yaml:"up"`
		Down  *section `yaml:"down"`
	}
	for key, want := range map[string]string{
		"codec": "codec belongs in the section up or down",
		"seed":  `did you mean "seeds"?`,
		"modle": `did you mean "model"?`,
	} {
		err := Decode("f.yaml", []byte(key+": none\n"), &file)
		if got := (*usererr.Hinted)(nil); !errors.As(err, &got) || got.Hint != want {
			t.Errorf("%s: %#v, want the hint %q", key, err, want)
		}
	}
}
