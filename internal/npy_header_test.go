package internal_test

import (
	"reflect"
	"testing"

	"choir.example/internal/encoding/npy"
)

func TestEverySpellingGivesTheSameHeader(t *testing.T) {
	want := npy.Header{Type: "<f4", Fortran: true, Shape: []int{20, 3}}
	for _, text := range []string{
		"{'descr': '<f4', 'fortran_order': True, 'shape': (20, 3), }  \n",
		"{'fortran_order': True, 'descr': '<f4', 'shape': (20L, 3L)}",
		`{"shape":(20,3,),"fortran_order":True,"descr":"<f4"}`,
		"{ 'shape' : (20,\n 3), 'descr' : '<f4', 'fortran_order' : True }",
	} {
		if got, ok := npy.ParseHeader(text); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", text, got, ok)
		}
	}
}

func TestIncompleteHeadersAreRefused(t *testing.T) {
	for _, text := range []string{
		"", "{'descr': '<f4', 'shape': (2,)}", "{'descr': '<f4', 'fortran_order': True, 'shape': (-2,)}",
	} {
		if got, ok := npy.ParseHeader(text); ok {
			t.Errorf("%s: %+v", text, got)
		}
	}
}
