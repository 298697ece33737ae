package wire

// Mergeable reports whether r can be sent in the same request as first.
//
// Deprecated: check that both records have the kind [KindWrite1].
func Mergeable(first, r Record) bool { return first.Kind == KindWrite1 && r.Kind == KindWrite1 }
