/// The one text for all spellings of an IP address or a subnet. Any other text is returned as it is.
///
/// For an address it is the `hostText` of a client that has it: `::1` for `0:0:0:0:0:0:0:1` and `[::1]`, and `10.0.0.7` for
/// `::ffff:10.0.0.7` and `10.0.0.7/32`. The subnet `10.1.2.3/8` becomes `10.0.0.0/8`.
public func canonicalHost(_ text: String) -> String {
    if let subnet = Subnet(text) { return subnet.canonicalText }
    let isBracketed = text.first == "[" && text.last == "]"
    let bare = isBracketed ? String(text.dropFirst().dropLast()) : text
    guard let address = SocketAddress(bare, port: 0) else { return text }
    return SocketAddress(host: address.host.unmapped, port: 0).hostText
}
