package operator

import "time"

// An ObjectStatus is the result of reconciling an object.
type ObjectStatus struct {
	Namespace, Name string
	LastReconcile   time.Time // time of the last translation
	Jobs            int       // number of jobs
	Err             error     // cause of missing jobs or targets, with the field; nil if the object is valid
}
