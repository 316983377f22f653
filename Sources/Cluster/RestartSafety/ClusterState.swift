package struct ClusterState {}
