#!/bin/sh
# Speaks the protocol of media-worker without FFmpeg. The first line of the file says what it does.

# Writes a frame of a kind, with less than 65,536 bytes.
frame() {
    printf '%b' "\\0$1\\0000\\0000\\0$(printf %03o $((${#2} >> 8)))\\0$(printf %03o $((${#2} & 255)))"
    printf '%s' "$2"
}

data() { frame 1 "$1"; }
progress() { printf '\002\000\000\000\002\001\364'; }
report() { frame 3 "$1"; }

# A track: a header of 6 bytes, and two segments.
track() {
    data header
    progress
    data "first segmentsecond segment"
    report "{\"track\":{\"codec\":\"$1\",\"timescale\":30000,\"header_bytes\":6,\"starts_at\":30000,
        \"segments\":[{\"bytes\":13,\"ticks\":120000},{\"bytes\":14,\"ticks\":120000}],\"frames_damaged\":0}}"
}

# A chunk of 1.2 MB. It adds its process to the file `starts` of a folder, and does not end while `hold` is there.
held() {
    echo $$ >>"$1/starts"
    data header
    piece=$(printf %060000d 0)
    while [ $((pieces += 1)) -le 20 ]; do data "$piece"; done
    while [ -e "$1/hold" ] && [ $((looks += 1)) -le 1800 ]; do sleep 0.1; done
    report '{"track":{"codec":"avc1.64001e","timescale":30000,"header_bytes":6,"starts_at":30000,
        "segments":[{"bytes":1200000,"ticks":120000}],"frames_damaged":0}}'
}

if [ "$1" = check ]; then
    echo '{"version":"none","missing":null,"unconfined":[]}'
    exit
fi

read -r behaviour
case $behaviour in
*"held in "*) case $1 in *'"from_frame":0,'*) held "${behaviour#*held in }" && exit ;; esac ;;
*"three sizes"*)
    # It has more sound tracks than are kept, and makes its sizes together or not at all.
    sound='{"stream":1,"language":null,"title":null}'
    four=$sound,$sound,$sound,$sound
    case $1 in
    \"probe\") report '{"probed":{"duration_ms":80000,"width":1280,"height":720,"rate":{"frames":30,"seconds":1},"is_hdr":false,
        "sounds":['"$four,$four,$sound"'],"captions":[]}}' && exit ;;
    *encode_all*) track avc1.64001e && track avc1.64001e && track avc1.64001e && exit ;;
    *encode*) exit 3 ;;
    esac
    ;;
*crash*) data header && kill -SEGV $$ ;;
*stopped*) kill -TERM $$ ;;
*quit*) echo "out of luck" >&2 && exit 3 ;;
*hang*)
    sleep 1000 &
    data $!
    wait
    ;;
*endless*) while data 0123456789abcdefghijklmnopqrstuvwxyz; do :; done ;;
*garbage*) echo "All is well." ;;
*damaged*) report '{"refused":{"reason":"The file is damaged."}}' && exit ;;
*noisy*) while [ $((lines += 1)) -lt 20000 ]; do echo "line $lines" >&2; done ;;
esac

captions=WEBVTT
case $behaviour in
*drone*) captions=$(printf 'WEBVTT\n\n00:01.000 --> 00:02.000\nGPS (2.2945, 48.8584)\n\n00:02.000 --> 00:03.000\nHello') ;;
esac

case $1 in
\"probe\") report '{"probed":{"duration_ms":20000,"width":640,"height":360,"rate":{"frames":30,"seconds":1},"is_hdr":false,
    "sounds":[{"stream":1,"language":null,"title":null}],"captions":[{"stream":2,"language":"eng","title":null}]}}' ;;
*encode*) track avc1.64001e ;;
*sound*) track mp4a.40.2 ;;
*pictures*) data posterpreviews && report '{"pictures":{"poster_bytes":6,"previews_bytes":8,"count":10}}' ;;
*captions*) data "$captions" && report '"captions"' ;;
esac
