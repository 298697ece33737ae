package topology

import (
	"context"
	"fmt"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/divvy-collector/divvy/cluster/lookup"
	"github.com/divvy-collector/divvy/kube"
)

// This file lists the pods of a Service through the API server, whose answers are not
// cached as those of the cluster's DNS are.

// ListEndpoints returns the IP addresses of the pods of a Service, ready or not. It uses the service account
// of this pod, which needs permission to list EndpointSlices.
func ListEndpoints(ctx context.Context, service lookup.EndpointsKey) ([]string, error) {
	client, err := kube.New(kube.Config{})
	if err != nil {
		return nil, err
	}

	if service.Namespace == "" {
		service.Namespace, err = kube.OwnNamespace()
		if err != nil {
			return nil, err
		}
	}

	options := metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + service.Name}
	list, err := client.DiscoveryV1().EndpointSlices(service.Namespace).List(ctx, options)
	if err != nil {
		return nil, fmt.Errorf("list the EndpointSlices of the Service %s/%s: %w", service.Namespace, service.Name, err)
	}

	var addrs []string
	for _, slice := range list.Items {
		for _, endpoint := range slice.Endpoints {
			addrs = append(addrs, endpoint.Addresses...)
		}
	}
	return addrs, nil
}
