package goldenfile

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// JSONFields describes how encoding/json encodes values of the same Go type as the document argument. It
// returns one line for each field at any depth, with the field's path, its kind and its tag options. Go
// type names do not appear, so types can be renamed and moved. If a field shadows an embedded field, both
// yield a line with the same name, and [Check] rejects the duplicate.
func JSONFields(name string, document any) []Line {
	return describe(name, reflect.TypeOf(document), "")
}

func describe(path string, t reflect.Type, options string) []Line {
	line := func(kind string) []Line { return []Line{{path, strings.TrimSpace(kind + " " + options)}} }
	switch kind, pointer := t.Kind(), reflect.PointerTo(t); {
	case kind == reflect.Pointer:
		return describe(path, t.Elem(), strings.TrimSpace("nullable "+options))
	case pointer.Implements(reflect.TypeFor[json.Marshaler]()):
		return line("custom JSON")
	case pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return line("custom text")
	case kind == reflect.Struct:
		return append(line("object"), describeFields(path, t)...)
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return line("base64")
	case kind == reflect.Slice:
		return append(line("list"), describe(path+"[]", t.Elem(), "")...)
	case kind == reflect.Array:
		return append(line(fmt.Sprint("list of ", t.Len())), describe(path+"[]", t.Elem(), "")...)
	case kind == reflect.Map:
		return append(line(fmt.Sprint("map by ", t.Key().Kind())), describe(path+"[]", t.Elem(), "")...)
	default:
		return line(kind.String())
	}
}

func describeFields(path string, t reflect.Type) (lines []Line) {
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		name, options, _ := strings.Cut(tag, ",")
		target := f.Type
		if target.Kind() == reflect.Pointer {
			target = target.Elem()
		}
		switch {
		case tag == "-":
		case f.Anonymous && name == "" && target.Kind() == reflect.Struct:
			lines = append(lines, describeFields(path, target)...)
		case f.IsExported():
			lines = append(lines, describe(path+"."+cmp.Or(name, f.Name), f.Type, options)...)
		}
	}
	slices.SortStableFunc(lines, func(a, b Line) int { return cmp.Compare(a.Name, b.Name) })
	return lines
}
