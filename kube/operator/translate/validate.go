package translate

import (
	"errors"
	"fmt"
	"strings"
	"time"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	monitoringv1alpha1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1alpha1"
	"github.com/prometheus-operator/prometheus-operator/pkg/operator"
	"github.com/prometheus/common/model"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
)

// fileAccessDeniedText is part of the operator's error for denied file access. It is replaced
// because users have no Prometheus resource to consult.
const fileAccessDeniedText = "which Prometheus specification prohibits"

// fileAccessRemedy replaces it. Only ServiceMonitors have fields that cause this error.
const fileAccessRemedy = "which objects may not do; use a Secret, or set allow_arbitrary_file_access = true"

// selectionError returns the reason why the only object of a selection was rejected, or nil. The
// operator stores the reason in the object's status conditions.
func selectionError[T operator.ConfigurationResource](found operator.TypedResourcesSelection[T], err error) error {
	if err != nil {
		return err
	}

	for _, r := range found {
		for _, c := range r.Conditions() {
			if c.Status != monitoringv1.ConditionTrue {
				return errors.New(strings.ReplaceAll(c.Message, fileAccessDeniedText, fileAccessRemedy))
			}
		}
	}
	return nil
}

// checkFiles rejects file discovery unless Config.FileAccess is set.
func (t *Translator) checkFiles(s *monitoringv1alpha1.ScrapeConfig) error {
	if len(s.Spec.FileSDConfigs) > 0 && !t.conf.FileAccess {
		return errors.New("fileSDConfigs: objects may not name files of the collector's machine")
	}
	return nil
}

// namespaceOf returns the namespace of an object.
func namespaceOf(obj runtime.Object) string {
	m, err := meta.Accessor(obj)
	if err != nil {
		panic(fmt.Sprintf("BUG: %T is not an object of an API: %v", obj, err))
	}
	return m.GetNamespace()
}

func toOperatorDuration(d time.Duration) monitoringv1.Duration {
	return monitoringv1.Duration(model.Duration(d).String())
}
