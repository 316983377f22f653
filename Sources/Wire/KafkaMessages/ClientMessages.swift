// Whoever needs more messages than a producer or a consumer gets all of them by one import.
@_exported import MartletClientMessages
