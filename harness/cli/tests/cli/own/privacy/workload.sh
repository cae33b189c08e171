# Records a correct history until the run ends, and meets an assertion.
event() {
  printf '{"time":%s,"process":0,"type":"%s","f":"%s","value":%s}\n' "$@" >>"$TESTIMONY_HISTORY"
}
round() {
  time=$(($(date +%s%N) - began))
  event "$time" invoke write 1000000
  event $((time + 1)) ok write 1000000
  event $((time + 2)) invoke read null
  event $((time + 3)) ok read 1000000
}
began=$(date +%s%N)
echo '{"testimony":1,"model":"register"}' >"$TESTIMONY_HISTORY"
until [ -e "$TESTIMONY_STOP" ]; do
  round
  sleep 0.02
done
round
echo '{"antithesis_assert":{"assert_type":"always","message":"always right","condition":true,"hit":true,"must_hit":true}}' >>"$ANTITHESIS_SDK_LOCAL_OUTPUT"
