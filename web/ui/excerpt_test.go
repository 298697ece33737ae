package ui

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

type excerptArguments struct {
	Name  string `alloy:"name,attr"`
	Items []int  `alloy:"item,block,optional"`
	Plain []int  // is not encoded
}

func TestOnlyLongListsAreTruncated(t *testing.T) {
	f := func(v, want any, lengths map[string]int) {
		t.Helper()
		short, got := Excerpt(v, 2)
		if diff := cmp.Diff(want, short); diff != "" {
			t.Errorf("%v: %s", v, diff)
		}
		if diff := cmp.Diff(lengths, got); diff != "" {
			t.Errorf("%v: %s", v, diff)
		}
	}
	none := map[string]int{}
	f(nil, nil, none)
	f(7, 7, none)
	f(excerptArguments{Items: []int{1, 2}}, excerptArguments{Items: []int{1, 2}}, none)
	f(excerptArguments{"a", []int{1, 2, 3}, []int{1, 2, 3}}, excerptArguments{"a", []int{1, 2}, []int{1, 2, 3}}, map[string]int{"item": 3})
	f(&excerptArguments{Items: []int{1, 2, 3}}, excerptArguments{Items: []int{1, 2}}, map[string]int{"item": 3})
	f(map[string]any{"a": []int{1, 2, 3}, "b": 1}, map[string]any{"a": []int{1, 2}, "b": 1}, map[string]int{"a": 3})
}

func TestInputIsNotModified(t *testing.T) {
	v := excerptArguments{Items: []int{1, 2, 3}}
	short, _ := Excerpt(v, 1)
	_ = append(short.(excerptArguments).Items, 9)
	if diff := cmp.Diff([]int{1, 2, 3}, v.Items); diff != "" {
		t.Error(diff)
	}
}
