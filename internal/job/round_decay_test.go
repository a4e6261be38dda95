package job

import (
	"reflect"
	"testing"
)

func TestRoundDecayKeepsTheDefaults(t *testing.T) {
	d, basis := Defaults(), Basis{Schema: schemaOf(number, yes)}
	want := d.Complete(basis)
	d.Local.RoundDecay, want.Local.RoundDecay = .9, .9
	if got := d.Complete(basis); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
