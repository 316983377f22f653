import MartletCollections
import MartletTestSupport
import Testing

@Suite struct HeapTests {
    @Test func eachValueComesOnceAndTheLowestKeyFirst() {
        var generator = TestSettings.generator()
        var heap = Heap<Int, Int>()
        var keysByValue: [Int: Int] = [:]
        for step in 0..<2_000 {
            let key = Int.random(in: 0..<50, using: &generator)
            if Bool.random(using: &generator) {
                heap.insert(step, key: key)
                keysByValue[step] = key
            } else {
                let entry = heap.popMin(atMost: key)
                #expect(entry?.key == keysByValue.values.filter { $0 <= key }.min())
                if let entry { #expect(keysByValue.removeValue(forKey: entry.value) == entry.key) }
            }
            #expect(heap.count == keysByValue.count)
        }
        var remainingKeys: [Int] = []
        while let entry = heap.popMin() { remainingKeys.append(entry.key) }
        #expect(remainingKeys == keysByValue.values.sorted())
        #expect(heap.isEmpty && heap.minKey == nil)
    }
}
